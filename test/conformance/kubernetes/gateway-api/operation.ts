/** `npm run e2e -- gateway-api`: a Gateway under load through changes and faults, and a route inside the mesh. */
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "node:tls";
import { buildRunOutcome, type RunOutcome } from "../../../e2e/harness/scale.ts";
import { Stage } from "../../../e2e/harness/stage.ts";
import { waitUntil } from "../../../support/harness/wait-until.ts";
import { TestCa } from "../../../support/identity/certificates.ts";
import type { KubernetesCluster } from "../cluster.ts";
import { runInNamespaces } from "../inside.ts";
import { restrictedNamespace } from "../mesh/workloads.ts";
import {
  createOperatorCli,
  fetchGatewayApiFiles,
  type GatewayApiFiles,
  installCrds,
  installWeir,
  startKubernetes,
} from "./installation.ts";
import {
  backendManifests,
  certificateSecret,
  GATEWAY_HOST,
  gatewayManifest,
  routeManifest,
} from "./manifests.ts";

const WITHIN_MS = 180_000;
const VALUES = "webhook.enabled=true";

/** A rule that lets callers in the strict mesh reach the only backend that has no agent. */
const PLAINTEXT = {
  kind: "Access",
  namespace: "shop",
  name: "plain",
  spec: { mode: "permissive" },
};

/** A pause that exceeds the controller's resync interval. */
const QUIET_MS = 12_000;

/** The number of load clients. Each sends about 50 requests per second. */
const CLIENTS = 4;

export async function runGatewayApiTest(say: (line: string) => void): Promise<RunOutcome> {
  return runInNamespaces<RunOutcome>(
    import.meta.url,
    "scenario",
    await fetchGatewayApiFiles(),
    say,
  );
}

/** Runs inside the cluster's namespaces. */
export function scenario(files: GatewayApiFiles, say: (line: string) => void): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const cluster = await startKubernetes(stage, files);
    await installWeir(cluster, VALUES);
    const weir = await createOperatorCli(cluster);
    stage.note("Weir is ready without the CRDs; installing them, and the chart's class");
    await installCrds(cluster, files);
    await installWeir(cluster, VALUES);
    await cluster.apply([
      restrictedNamespace("shop"),
      ...backendManifests("orders", true),
      ...backendManifests("canary", true),
      ...backendManifests("plain", false),
    ]);
    await cluster.apply([
      gatewayManifest(false),
      routeManifest("Gateway", "edge", { "/": "orders" }),
    ]);
    const shop = new Shop(cluster);
    await shop.programmed();
    await shop.leadsTo("orders");
    stage.note("the Gateway reaches a pod by strict mutual TLS");
    const url = `http://${shop.address}/`;
    const load = stage.load({ pauseMs: 20, lanes: CLIENTS }, () => post(url));
    await changeListeners(stage, shop);
    await routeInMesh(stage, shop);
    await weir(["apply", "--file=-", "--wait"], JSON.stringify(PLAINTEXT));
    await cluster.apply([routeManifest("Gateway", "edge", { "/": "plain" })]);
    await shop.leadsTo("plain");
    stage.note("the route has moved to a Service that was not imported");
    const idleWrites = await disruptControllers(stage, shop);
    await load.stop();
    const { sentCount: requests, failures } = load;
    await shop.kubectl("delete", "gateway/edge", "httproute/orders");
    await waitUntil(
      "the removal",
      async () => {
        const left = [
          await shop.kubectl("get", "all,serviceaccounts,secrets"),
          await weir(["get", "route", "-n", "shop"]),
        ];
        return !/edge-weir/.test(left.join()) && !/orders/.test(left[1] ?? "");
      },
      { timeoutMs: WITHIN_MS },
    );
    const shortfalls = [
      ...failures.slice(0, 10),
      ...(idleWrites > 0 ? ["objects were written without a change"] : []),
    ];
    return buildRunOutcome(
      "gateway-api",
      { requests, failed: failures.length, idle_writes: idleWrites },
      shortfalls,
    );
  });
}

/** Test helpers for the `shop` namespace, which contains the Gateway. */
class Shop {
  readonly cluster: KubernetesCluster;
  address = "";

  constructor(cluster: KubernetesCluster) {
    this.cluster = cluster;
  }

  kubectl(...args: string[]): Promise<string> {
    return this.cluster.kubectl(["--namespace=shop", ...args]);
  }

  /** Waits until the Gateway's current generation is programmed, and stores its address. */
  async programmed(): Promise<void> {
    await this.kubectl("wait", "--for=condition=Programmed", "--timeout=3m", "gateway/edge");
    this.address = await this.kubectl(
      "get",
      "gateway/edge",
      "-o=jsonpath={.status.addresses[0].value}",
    );
  }

  async leadsTo(pod: string): Promise<void> {
    const body = async () => (await fetch(`http://${this.address}/`)).text();
    await waitUntil(pod, async () => (await body()).includes(`"pod": "${pod}"`), {
      timeoutMs: WITHIN_MS,
    });
  }

  pods(selector: string): Promise<string> {
    return this.kubectl(
      "get",
      "pods",
      `--selector=${selector}`,
      "-o=jsonpath={.items[*].metadata.name}",
    );
  }
}

async function changeListeners(stage: Stage, shop: Shop): Promise<void> {
  const ca = new TestCa(stage.directory);
  const issued = (commonName: string) =>
    certificateSecret(ca.issue({ commonName, names: `DNS:${GATEWAY_HOST}` }));
  const shows = (name: string) =>
    waitUntil(
      `the ${name} certificate`,
      async () => {
        const socket = connect({
          host: shop.address,
          port: 443,
          servername: GATEWAY_HOST,
          ca: ca.pem,
        });
        await once(socket, "secureConnect");
        const { CN } = socket.getPeerCertificate().subject;
        socket.destroy();
        return CN === name;
      },
      { timeoutMs: WITHIN_MS },
    );
  const pods = async () => (await shop.pods("weir.mesh/gateway")).split(" ");
  const replaced = async (hasHttps: boolean) => {
    const former = await pods();
    await shop.cluster.apply([gatewayManifest(hasHttps)]);
    await shop.programmed();
    await waitUntil("new pods", async () => !(await pods()).some((one) => former.includes(one)), {
      timeoutMs: WITHIN_MS,
    });
  };
  await shop.cluster.apply([issued("first")]);
  await replaced(true);
  await shows("first");
  await shop.cluster.apply([issued("second")]);
  await shows("second");
  stage.note("a listener was added, and its certificate renewed");
  await replaced(false);
  stage.note("the listener was removed");
}

async function routeInMesh(stage: Stage, shop: Shop): Promise<void> {
  await shop.cluster.apply([
    routeManifest("Service", "orders", { "/new": "canary", "/": "orders" }),
  ]);
  const caller = { namespace: "shop", pod: await shop.pods("app=canary"), container: "echo" };
  for (const [path, pod] of [
    ["/new", "canary"],
    ["/old", "orders"],
  ]) {
    const curl = ["curl", "--silent", "--proxy", "127.0.0.1:15001", `http://orders.weir${path}`];
    await waitUntil(
      `${path} at ${pod}`,
      async () => (await shop.cluster.exec(caller, curl)).includes(`"pod": "${pod}"`),
      { timeoutMs: WITHIN_MS },
    );
  }
  stage.note("a pod's agent follows the route of a Service");
}

/**
 * Adds a second controller, restarts the API server and changes a route. @returns the number of writes by the idle
 * controllers
 */
async function disruptControllers(stage: Stage, shop: Shop): Promise<number> {
  const { cluster } = shop;
  const controller = ["--namespace=weir", "deployment/weir-controller"];
  await cluster.kubectl(["scale", "--replicas=2", ...controller]);
  await cluster.kubectl(["rollout", "status", ...controller]);
  await cluster.stopApiServer();
  await sleep(QUIET_MS);
  await cluster.startApiServer();
  await cluster.apply([routeManifest("Gateway", "edge", { "/": "canary" })]);
  await shop.kubectl("scale", "--replicas=1", "deployment/edge-weir");
  await shop.leadsTo("canary");
  await waitUntil("one pod", async () => !(await shop.pods("weir.mesh/gateway")).includes(" "), {
    timeoutMs: WITHIN_MS,
  });
  stage.note(
    "two controllers went through a restart of the API server, and kept the user's replicas",
  );
  const kinds = "gatewayclasses,gateways,httproutes,deployments,services,serviceaccounts";
  const versions = async () =>
    (await shop.kubectl("get", kinds, "-o=jsonpath={..resourceVersion}")).split(" ");
  const before = await versions();
  await sleep(QUIET_MS);
  return (await versions()).filter((one) => !before.includes(one)).length;
}

/** Sends a POST, which clients never retry, on a keep-alive connection. */
async function post(url: string): Promise<void> {
  const signal = AbortSignal.timeout(30_000);
  const response = await fetch(url, { method: "POST", body: "order", signal });
  const body = await response.text();
  if (!response.ok) throw new Error(`${response.status} ${body.trim()}`);
}
