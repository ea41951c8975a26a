import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { buildGo } from "../../../e2e/harness/grpc-programs.ts";
import type { Stage } from "../../../e2e/harness/stage.ts";
import { runCommand } from "../../../support/programs/run-command.ts";
import { KubernetesCluster } from "../cluster.ts";
import { programImage } from "../images.ts";

/** The Go module that pins the versions of the suite, its backend and the CRDs. */
const MODULE = fileURLToPath(new URL(".", import.meta.url));

const CHART = fileURLToPath(new URL("../../../../packaging/helm/weir", import.meta.url));

const SERVER = { namespace: "weir", pod: "weir-server-0", container: "server" };

/** The paths of the CRDs and the echo server from the Gateway API's Go modules. */
export interface GatewayApiFiles {
  readonly crds: string;
  readonly echo: string;
}

/** Runs Go in the module of the suite. @returns stdout */
export async function runGo(...args: string[]): Promise<string> {
  try {
    return (await runCommand("go", args, { cwd: MODULE })).trim();
  } catch (cause) {
    const need = "the Gateway API's suite needs Go 1.27 or newer, and access to Go's module proxy";
    throw new Error(`${need}\n${cause}`, { cause });
  }
}

/** Downloads the CRDs. Call it outside the cluster, which cannot reach Go's proxy. @returns their folder */
export async function fetchGatewayApiCrds(): Promise<string> {
  const { Dir } = JSON.parse(await runGo("mod", "download", "-json", "sigs.k8s.io/gateway-api"));
  return join(Dir, "config/crd/standard");
}

/** Downloads the CRDs and builds the echo server. Call it outside the cluster too. */
export async function fetchGatewayApiFiles(): Promise<GatewayApiFiles> {
  const crds = await fetchGatewayApiCrds();
  const echo = await buildGo(
    MODULE,
    "echo-basic",
    "sigs.k8s.io/gateway-api/conformance/echo-basic",
  );
  return { crds, echo };
}

/** Starts a cluster that can run the `echo-basic` image. */
export function startKubernetes(
  stage: Stage,
  { echo }: GatewayApiFiles,
): Promise<KubernetesCluster> {
  return KubernetesCluster.start(stage, { images: { "echo-basic": programImage(echo) } });
}

export async function installCrds(
  cluster: KubernetesCluster,
  { crds }: Pick<GatewayApiFiles, "crds">,
): Promise<void> {
  await cluster.kubectl(["apply", "--server-side", "--filename", crds]);
  await cluster.kubectl(["wait", "--for=condition=Established", "--timeout=2m", "crd", "--all"]);
}

/** Installs or upgrades the chart with the Gateway API enabled. @param values extra values, as `NAME=VALUE` */
export async function installWeir(cluster: KubernetesCluster, ...values: string[]): Promise<void> {
  const all = [
    "image=weir",
    "gatewayApi.enabled=true",
    "server.replicas=1",
    "nats.replicas=1",
    ...values,
  ];
  const release = ["weir", CHART, "--namespace=weir", "--create-namespace"];
  await cluster.helm([
    "upgrade",
    "--install",
    ...release,
    `--set=${all.join(",")}`,
    "--wait",
    "--timeout=5m",
  ]);
}

/** @returns a function that runs `weir ARGS` as an operator, and resolves with its stdout */
export async function createOperatorCli(cluster: KubernetesCluster) {
  const script = 'echo "$0" | weir "$@" --identity /var/run/weir';
  const weir = (args: readonly string[], input = "") =>
    cluster.exec(SERVER, ["sh", "-c", script, input, ...args]);
  await weir(["init", "--state-dir", "/var/lib/weir", "--replace"]);
  return weir;
}
