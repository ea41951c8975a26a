import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Stage } from "../../../e2e/harness/stage.ts";
import { waitUntil } from "../../../support/harness/wait-until.ts";
import type { ContainerRef, KubernetesCluster } from "../cluster.ts";
import { restrictedNamespace } from "./workloads.ts";

const CHART = fileURLToPath(new URL("../../../../packaging/helm/weir", import.meta.url));

/** A generous timeout for each step. */
export const STEP_TIMEOUT_MS = 240_000;

const IMAGE = "weir:test";

const VALUES = `--set=image=${IMAGE},webhook.enabled=true`;

/** The Helm values for the upgrade, which force every pod of the chart to be replaced. */
const NEXT_VALUES = `${VALUES},${["server", "nats", "controller"].map((one) => `${one}.resources.requests.cpu=60m`)}`;

const FIRST_REPLICA = { namespace: "weir", pod: "weir-server-0", container: "server" };

/** Installs and operates Weir's Helm chart in a cluster, following the chart's NOTES.txt. */
export class HelmInstallation {
  /** The control plane's address for machines outside the cluster. */
  address = "";
  readonly #stage: Stage;
  readonly #cluster: KubernetesCluster;

  constructor(stage: Stage, cluster: KubernetesCluster) {
    this.#stage = stage;
    this.#cluster = cluster;
  }

  async install(): Promise<void> {
    await this.#cluster.helm(["lint", "--strict", CHART, VALUES]);
    await this.#cluster.apply([restrictedNamespace("weir")]);
    await this.#helm("install", CHART, VALUES);
    this.address = `${await this.#get("service/weir", ".spec.clusterIP")}:7400`;
    const exec = (line: string) =>
      this.#cluster.exec(FIRST_REPLICA, `weir ${line} --identity /var/run/weir`.split(" "));
    await exec("init --state-dir /var/lib/weir --replace");
    const token = await exec("token create --role operator --name test");
    await this.weir("join", token.trim());
    this.#stage.note("the chart is installed");
  }

  /** Replaces every pod of the chart. */
  async upgrade(): Promise<void> {
    await this.#helm("upgrade", CHART, NEXT_VALUES);
    this.#stage.note("the chart is upgraded");
  }

  /** Applies `helm template` output twice, and then recreates a replica. @returns whether both outputs were equal */
  async renderTwice(): Promise<boolean> {
    const render = () => this.#cluster.helm(["template", "weir", CHART, "-n", "weir", NEXT_VALUES]);
    const renderings = [await render(), await render()];
    for (const rendering of renderings) await this.#cluster.apply(rendering);
    await this.#cluster.kubectl(["delete", "pod", "weir-server-2", "-n", "weir"]);
    await this.#rolledOut("statefulset/weir-server");
    this.#stage.note("the chart was rendered and applied twice");
    return renderings[0] === renderings[1];
  }

  async scaleNats(replicas: number): Promise<void> {
    const body = { spec: { replicas } };
    await this.#cluster.api.call(
      "PATCH",
      "/apis/apps/v1/namespaces/weir/statefulsets/weir-nats",
      body,
    );
    await waitUntil(
      `${replicas} NATS servers`,
      async () => {
        const counts = await this.#get(
          "statefulset/weir-nats",
          ".status['replicas','availableReplicas']",
        );
        return counts === `${replicas} ${replicas}`;
      },
      { timeoutMs: STEP_TIMEOUT_MS },
    );
  }

  #rolledOut(what: string): Promise<string> {
    return this.#cluster.kubectl([
      "rollout",
      "status",
      what,
      "-n",
      "weir",
      `--timeout=${STEP_TIMEOUT_MS}ms`,
    ]);
  }

  /** @returns the chart's objects that remain, excluding volumes and Secrets */
  async uninstall(): Promise<string[]> {
    await this.#helm("uninstall");
    const kinds = "deployments,statefulsets,services,jobs,roles,clusterroles,clusterrolebindings";
    const list = ["get", `${kinds},mutatingwebhookconfigurations`, "-n", "weir", "-o", "name"];
    return (await this.#cluster.kubectl(list)).split("\n").filter((name) => name.includes("/weir"));
  }

  /** Returns the CA and the secrets, which an upgrade must preserve. */
  async credentials(): Promise<string> {
    const kept = ["configmap/weir-ca", "secret/weir-nats", "secret/weir-webhook"];
    return (await Promise.all(kept.map((one) => this.#get(one, ".data")))).join("\n");
  }

  /** Runs a `weir` command as the operator. @returns stdout */
  async weir(...args: string[]): Promise<string> {
    return this.#stage.commandOutput([...args, "--server", this.address]);
  }

  async apply(resource: object): Promise<void> {
    const file = join(this.#stage.directory, "resource.json");
    writeFileSync(file, JSON.stringify(resource));
    await this.weir("apply", "-f", file, "--wait");
  }

  /** Runs `weir inject | kubectl apply`. */
  async applyInjected(manifest: object): Promise<void> {
    const file = join(this.#stage.directory, "manifest.json");
    writeFileSync(file, JSON.stringify(manifest));
    const pin = await this.#get("configmap/weir-ca", ".data.pin");
    await this.#cluster.apply(
      await this.#stage.commandOutput(["inject", "-f", file, "--image", IMAGE, "--pin", pin]),
    );
  }

  async killController(): Promise<void> {
    const selector = "--selector=app.kubernetes.io/component=controller";
    const pod = await this.#get("pods", ".items[0].metadata.name", selector);
    await this.#kill({ namespace: "weir", pod, container: "controller" });
    this.#stage.note("the controller was killed, and is back");
  }

  /** Resolves when exactly `replicas` controller pods exist and all are ready. */
  async scaleController(replicas: number): Promise<void> {
    const kubectl = (...args: string[]) => this.#cluster.kubectl(["-n", "weir", ...args]);
    await kubectl("scale", "deployment/weir-controller", `--replicas=${replicas}`);
    await waitUntil(
      `${replicas} controllers`,
      async () => {
        const selector = "--selector=app.kubernetes.io/component=controller";
        const states = await this.#get(
          "pods",
          ".items[*].status.containerStatuses[0].ready",
          selector,
        );
        return states === Array(replicas).fill("true").join(" ");
      },
      { timeoutMs: STEP_TIMEOUT_MS },
    );
  }

  /** Kills the replica that created the CA, and waits until it restarts with an empty volume. */
  async loseVolume(): Promise<void> {
    process.kill(this.#cluster.pid(FIRST_REPLICA), "SIGSTOP");
    await this.#cluster.exec(FIRST_REPLICA, ["sh", "-c", "rm -rf /var/lib/weir/*"]);
    await this.#kill(FIRST_REPLICA);
    this.#stage.note("the first replica lost its volume, and is back");
  }

  async #kill(name: ContainerRef): Promise<void> {
    const status = async () =>
      JSON.parse(await this.#get(`pod/${name.pod}`, ".status.containerStatuses[0]")) as {
        ready: boolean;
        restartCount: number;
      };
    const before = await status();
    process.kill(this.#cluster.pid(name), "SIGKILL");
    await waitUntil(
      `${name.pod} is back`,
      async () => {
        const { ready, restartCount } = await status();
        return ready && restartCount > before.restartCount;
      },
      { timeoutMs: STEP_TIMEOUT_MS },
    );
  }

  #helm(verb: string, ...args: string[]): Promise<string> {
    return this.#cluster.helm([
      verb,
      "weir",
      ...args,
      "-n",
      "weir",
      "--wait",
      `--timeout=${STEP_TIMEOUT_MS}ms`,
    ]);
  }

  #get(what: string, path: string, ...flags: string[]): Promise<string> {
    return this.#cluster.kubectl(["get", what, "-n", "weir", `-o=jsonpath={${path}}`, ...flags]);
  }
}
