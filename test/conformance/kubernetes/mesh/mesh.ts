/**
 * `npm run e2e -- kubernetes`: one service runs in pods and on a plain machine, and is called from inside and outside
 * the cluster during changes and faults.
 */
import { createSocket } from "node:dgram";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { buildRunOutcome, type RunOutcome } from "../../../e2e/harness/scale.ts";
import { Stage } from "../../../e2e/harness/stage.ts";
import { waitUntil } from "../../../support/harness/wait-until.ts";
import { KubernetesCluster } from "../cluster.ts";
import { runInNamespaces } from "../inside.ts";
import { NODE_IP } from "../network.ts";
import { fetchContainerRuntime } from "../programs.ts";
import { HelmInstallation, STEP_TIMEOUT_MS } from "./installation.ts";
import { EndpointListChecker } from "./lists.ts";
import { PlainApplication } from "./plain-application.ts";
import type { CallReport } from "./shop.ts";
import * as shop from "./workloads.ts";

const SHOP = new URL("shop.ts", import.meta.url);

const OUTSIDE = { orders: 18_080, web: 18_081, admin: "127.0.0.1:16000" };

/** The outage is longer than a lease, so that registrations would expire without renewals. */
const OUTAGE_MS = 20_000;

/**
 * The expected number of one-off calls: one at each start (three versions) and each stop (two versions) of an `orders`
 * pod, plus two from jobs.
 */
const EDGE_CALLS = 5 * shop.ORDERS_PODS + 2;

interface Fixture {
  readonly stage: Stage;
  readonly cluster: KubernetesCluster;
  readonly weir: HelmInstallation;
  readonly lists: EndpointListChecker;
}

export async function runKubernetesMesh(say: (line: string) => void): Promise<RunOutcome> {
  await fetchContainerRuntime();
  return runInNamespaces<RunOutcome>(import.meta.url, "scenario", {}, say);
}

/** The entry point that `runInNamespaces` calls. @public */
export function scenario(_options: unknown, say: (line: string) => void): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const cluster = await KubernetesCluster.start(stage, { hasRealNode: true });
    const edges = edgeCalls(stage);
    const weir = new HelmInstallation(stage, cluster);
    await weir.install();
    const credentials = await weir.credentials();
    const lists = new EndpointListChecker(cluster, OUTSIDE.admin);
    stage.onClose(() => void lists.stop());
    const fixture = { stage, cluster, weir, lists };
    await deploy(fixture);
    const watched = lists.watch();

    const plain = new PlainApplication(cluster);
    await plain.deploy();
    await plain.followsProbe();
    await plain.followsSelector(weir);
    stage.note("an application with nothing but the label is balanced, with mutual TLS");
    stage.note(`its bad release was rolled back: ${await plain.rollsBack(weir)}`);
    await rollOut(fixture, "v2");
    await rollOutWithoutNats(fixture);
    await cluster.stopApiServer();
    await delay(OUTAGE_MS);
    await cluster.startApiServer();
    stage.note("the API server was away, and is back");
    await weir.killController();
    const shortfalls = await withoutController(fixture);
    await weir.loseVolume();
    await weir.upgrade();
    if (!(await weir.renderTwice())) shortfalls.push("two renderings of the chart differ");
    if ((await weir.credentials()) !== credentials) shortfalls.push("the CA or a secret changed");
    await runJob(fixture, "after-upgrade");

    lists.stop();
    await watched;
    const reports = await callReports(cluster);
    const beforeCut = [...edges];
    stage.note(
      `${Object.values(reports).flatMap(({ failures }) => failures).length} calls failed so far`,
    );
    await cluster.cutPower();
    await plain.callsReach(2);
    await waitForCorrectLists(lists);
    stage.note("the power was cut, and all is back");
    const runtime = "-o=jsonpath={.status.nodeInfo.containerRuntimeVersion}";
    const isReal = (await cluster.kubectl(["get", "node/node", runtime])).startsWith("containerd");
    shortfalls.push(...(await weir.uninstall()).map((one) => `${one} is left`));
    return verdict({ reports, edges: beforeCut, lists, plain, isReal }, shortfalls);
  });
}

async function deploy(fixture: Fixture): Promise<void> {
  const { stage, cluster, weir, lists } = fixture;
  const agent = async (name: "orders" | "web", flags: string) => {
    const token = await weir.weir("token", "create", "--service", `${shop.APP_NAMESPACE}/${name}`);
    const common = `--control-plane ${weir.address} --state-dir ${name} --id machine-${name}`;
    const program = [process.execPath, fileURLToPath(SHOP), name, String(OUTSIDE[name])];
    stage.weir(name, ["agent", "--join", token, ...`${common} ${flags} --`.split(" "), ...program]);
  };
  await agent(
    "orders",
    `--namespace shop --service orders --port ${OUTSIDE.orders} --health /healthz --address ${NODE_IP}`,
  );
  await waitUntil(
    "the machine serves",
    async () => /\bhealthy\b/.test(await weir.weir("endpoints", "shop/orders")),
    { timeoutMs: STEP_TIMEOUT_MS },
  );
  await cluster.apply([
    shop.restrictedNamespace(shop.APP_NAMESPACE),
    ...shop.SERVICE_ACCOUNTS,
    ...shop.agentlessManifests(2),
  ]);
  await rollOut(fixture, "v1");
  await weir.applyInjected(shop.WEB_POD);
  await agent(
    "web",
    `--admin ${OUTSIDE.admin} --config-text {"subscribe":["shop/orders","shop/legacy"]}`,
  );
  await kubectl(cluster, "wait", "--for=condition=Ready", "pod/web");
  await waitForCorrectLists(lists);
}

async function rollOut({ stage, cluster }: Fixture, version: string): Promise<void> {
  await cluster.apply(shop.ordersWorkload(version));
  await kubectl(cluster, "rollout", "status", "deployment/orders");
  await kubectl(
    cluster,
    "wait",
    "--for=delete",
    "pods",
    `--selector=app=orders,version!=${version}`,
  );
  stage.note(`orders runs ${version}`);
}

/** Checks that a controller outage rejects only pods that need the webhook, and that the controller catches up. */
async function withoutController(fixture: Fixture): Promise<string[]> {
  const { stage, cluster, weir, lists } = fixture;
  await weir.scaleController(0);
  const stayedAway = delay(OUTAGE_MS);
  const asks = shop.idlePodManifest("asks", { "weir.mesh/agent": "true" });
  const outcome = await cluster.apply([asks]).then(() => "it was made", String);
  await cluster.apply([shop.idlePodManifest("plain", {})]);
  await runJob(fixture, "without-controller");
  await cluster.apply(shop.agentlessManifests(3));
  await stayedAway;
  lists.legacy = [2, 3];
  await weir.scaleController(1);
  await waitUntil("legacy has its third pod", async () => (await lists.legacyPods()) === 3, {
    timeoutMs: STEP_TIMEOUT_MS,
  });
  lists.legacy = [3, 3];
  stage.note("the controller was away, and has caught up");
  return outcome.includes("agent.weir.mesh") ? [] : [`a pod that lacks its agent: ${outcome}`];
}

async function runJob({ stage, cluster, weir }: Fixture, name: string): Promise<void> {
  await weir.applyInjected(shop.jobManifest(name));
  await kubectl(cluster, "wait", "--for=condition=Complete", `job/${name}`);
  stage.note(`the job ${name} is complete`);
}

function waitForCorrectLists(lists: EndpointListChecker): Promise<boolean> {
  return waitUntil(
    "the lists are right",
    async () => {
      const problems = await lists.problems();
      if (problems.length > 0) throw new Error(problems.join("; "));
      return true;
    },
    { timeoutMs: STEP_TIMEOUT_MS },
  );
}

function kubectl(cluster: KubernetesCluster, ...args: string[]): Promise<string> {
  return cluster.kubectl([...args, "-n", shop.APP_NAMESPACE, `--timeout=${STEP_TIMEOUT_MS}ms`]);
}

/** Stops the callers inside and outside the cluster, and returns their reports. */
async function callReports(cluster: KubernetesCluster): Promise<Record<string, CallReport>> {
  const path = `/api/v1/namespaces/${shop.APP_NAMESPACE}/pods/web`;
  const { status } = await cluster.api.call<{ status: { podIP: string } }>("GET", path);
  const of = async (address: string) =>
    (await (await fetch(`http://${address}/`)).json()) as CallReport;
  return {
    pod: await of(`${status.podIP}:${shop.APP_PORT}`),
    machine: await of(`127.0.0.1:${OUTSIDE.web}`),
  };
}

/** @returns a live list of the call outcomes that `shop.ts` sends over UDP */
function edgeCalls(stage: Stage): readonly string[] {
  const outcomes: string[] = [];
  const socket = createSocket("udp4", (message) => outcomes.push(String(message)));
  socket.bind(18_099, NODE_IP);
  stage.onClose(() => void socket.close());
  return outcomes;
}

/** Rolls out while NATS is down. New pods wait for NATS, so the old pods keep serving until it is back. */
async function rollOutWithoutNats(fixture: Fixture): Promise<void> {
  await fixture.weir.scaleNats(0);
  await fixture.cluster.apply(shop.ordersWorkload("v3"));
  await delay(OUTAGE_MS);
  await fixture.weir.scaleNats(3);
  await rollOut(fixture, "v3");
}

interface ScenarioObservations {
  readonly reports: Record<string, CallReport>;
  readonly edges: readonly string[];
  readonly lists: EndpointListChecker;
  readonly plain: PlainApplication;
  readonly isReal: boolean;
}

function verdict(
  { reports, edges, lists, plain, isReal }: ScenarioObservations,
  shortfalls: readonly string[],
): RunOutcome {
  const sides = Object.entries(reports);
  const failures = [
    ...sides.flatMap(([side, { failures }]) => failures.map((one) => `from the ${side}: ${one}`)),
    ...edges.filter((line) => !line.endsWith(" ok")),
    ...plain.failures,
  ];
  const figures = {
    requests: sides.reduce(
      (sum, [, { requests }]) => sum + requests,
      edges.length + plain.requests,
    ),
    failed: failures.length,
    wrong_lists: lists.wrong.length,
    lists: lists.samples,
    real_kubelet: Number(isReal),
  };
  const instances = 3 * shop.ORDERS_PODS + 1;
  const partial = sides.filter(([, report]) => Object.keys(report.instances).length < instances);
  return buildRunOutcome("kubernetes", figures, [
    ...failures.slice(0, 10),
    ...lists.wrong.slice(0, 10),
    ...shortfalls,
    ...partial.map(([side]) => `the ${side} did not reach all ${instances} instances`),
    ...(edges.length === EDGE_CALLS
      ? []
      : [`${edges.length} first and last calls of ${EDGE_CALLS}`]),
  ]);
}
