import { setTimeout as delay } from "node:timers/promises";
import { Protocol } from "../../../src/gen/weir/v1/types.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { LoadGenerator } from "../../support/load/load.ts";
import { LoadLoop } from "../../support/load/load-loop.ts";
import { startHaproxy } from "../haproxy/haproxy.ts";
import { startAgent } from "../harness/agents.ts";
import type { Cluster, Replica } from "../harness/cluster.ts";
import type { GrpcCaller } from "../harness/grpc-caller.ts";
import { startGrpcInstance } from "../harness/grpc-instances.ts";
import { installPythonPrograms } from "../harness/grpc-programs.ts";
import { measureWithRetries } from "../harness/measure.ts";
import { Registrar } from "../harness/registrar.ts";
import { LOADED_SERVICE, loadFailureLines, type RunScale } from "../harness/scale.ts";
import type { Stage } from "../harness/stage.ts";
import { startEnvoy, startXdsClients } from "../harness/xds-clients.ts";
import { runWeirOnCluster, type WeightsPartResult } from "./part.ts";

const GRPC_SERVICE = "echo";
const VERSIONS = { a: "v1", b: "v2", c: "v2" };
const CLIENTS = ["agent", "envoy", "haproxy", "grpcio"];

/** Arguments for `weir weight SERVICE`, and the expected weights after each command. */
const CHANGES = [
  { args: ["a", "300"], weights: { a: 300, b: 100, c: 100 } },
  { args: ["--label", "version=v2", "600"], weights: { a: 300, b: 600, c: 600 } },
  { args: ["b", "0"], weights: { a: 300, b: 0, c: 600 } },
  { args: ["a", "--reset"], weights: { a: 100, b: 0, c: 600 } },
];

/**
 * `requests` is per client and per weight change. grpcio picks at random; with this many requests, its smallest share
 * varies by about 5 %.
 */
const FULL = { changes: CHANGES, requests: 2_500, requestsPerSecond: 1_200 };
const SMALL = { changes: CHANGES.slice(0, 2), requests: 800, requestsPerSecond: 450 };
const MAX_SHARE_ERROR = 0.2;

/** The number of responses so far, keyed by `CLIENT INSTANCE`. */
type Counts = Map<string, number>;

/** Changes weights while an agent, Envoy, HAProxy and grpcio send requests, using different replicas. */
export async function runManualWeights(
  stage: Stage,
  cluster: Cluster,
  scale: RunScale,
): Promise<WeightsPartResult> {
  const { changes, requests, requestsPerSecond } = scale.isSmall ? SMALL : FULL;
  const [first, second, third] = cluster.replicas as [Replica, Replica, Replica];
  await startInstances(stage, first);
  const targets = await startProxies(stage, second, third);
  const [caller] = (await startXdsClients(stage, third, GRPC_SERVICE, ["python"])) as [GrpcCaller];
  const load = new LoadGenerator({ targets, requestsPerSecond, slowShare: 0, bodyBytes: 100 });
  const calls = keepCalling(caller);
  const count = async (): Promise<Counts> => {
    const { served } = await load.report();
    const http = served.map((one) => [`${one.target} ${one.instance}`, one.count] as const);
    return new Map([...http, ...calls.counts]);
  };
  const errors: number[] = [];
  for (const { args, weights } of changes) {
    for (const service of [LOADED_SERVICE, GRPC_SERVICE])
      await runWeirOnCluster(stage, cluster, ["weight", service, ...args]);
    await delay(1_000);
    const found = await measureWithRetries(
      scale,
      () => shareErrors(count, weights, requests),
      (ofClients) => Math.max(...ofClients) <= MAX_SHARE_ERROR,
    );
    stage.note(`${args.join(" ")}: ${CLIENTS.map((of, i) => `${of} ${found[i]}`).join(", ")}`);
    errors.push(...found);
  }
  const [report] = await Promise.all([load.finish(), calls.finish()]);
  const failures = [...report.failures.map(({ error }) => error), ...calls.failures];
  const figures = { share_error_max: Math.max(...errors) };
  const isOff = !(figures.share_error_max <= MAX_SHARE_ERROR);
  return {
    requests: report.requests + [...calls.counts.values()].reduce((a, b) => a + b, 0),
    failures,
    figures,
    shortfalls: [
      ...loadFailureLines(report),
      ...(isOff ? ["a share is off by more than a fifth"] : []),
    ],
  };
}

async function startInstances(stage: Stage, replica: Replica): Promise<void> {
  const http = new Registrar(stage, replica, LOADED_SERVICE);
  const grpc = new Registrar(stage, replica, GRPC_SERVICE, Protocol.PROTOCOL_GRPC);
  const python = await installPythonPrograms();
  for (const [name, version] of Object.entries(VERSIONS)) {
    const metadata = new Map([["version", version]]);
    const { port, pid } = await stage.nginx({ name });
    await http.register({ name, port, pid, metadata });
    await startGrpcInstance(stage, grpc, python, name, { metadata });
  }
}

async function startProxies(stage: Stage, one: Replica, other: Replica) {
  const agent = await startAgent(stage, { id: "agent", controlPlane: one.address });
  const listen = `127.0.0.1:${await freePort()}`;
  const gateway = { gateway: "edge", listen, routes: [{ service: LOADED_SERVICE }] };
  await startEnvoy(stage, other, JSON.stringify(gateway));
  const haproxy = await startHaproxy(stage, one, LOADED_SERVICE);
  for (const origin of [`http://${listen}`, haproxy])
    await waitUntil(`${origin} answers`, async () => (await fetch(origin)).ok);
  const origins = [agent.origin, `http://${listen}`, haproxy];
  return origins.map((origin, i) => ({ id: CLIENTS[i] ?? "", origin }));
}

function keepCalling(caller: GrpcCaller) {
  const counts: Counts = new Map();
  const failures: string[] = [];
  const load = new LoadLoop({ pauseMs: 0 }, async () => {
    const [report] = await Promise.all([caller.equal(100), delay(200)]);
    failures.push(...report.failures);
    for (const [name, count] of Object.entries(report.answered))
      counts.set(`grpcio ${name}`, (counts.get(`grpcio ${name}`) ?? 0) + count);
  });
  return { counts, failures, finish: () => load.finish() };
}

/** @returns each client's largest relative error in traffic share; a request to an instance of weight 0 counts as 1 */
async function shareErrors(
  count: () => Promise<Counts>,
  weights: Readonly<Record<string, number>>,
  wanted: number,
): Promise<number[]> {
  const before = await count();
  const sum = (values: number[]): number => values.reduce((a, b) => a + b, 0);
  const got = await waitUntil(
    `${wanted} requests of each client`,
    async () => {
      const now = await count();
      const since = (key: string): number => (now.get(key) ?? 0) - (before.get(key) ?? 0);
      const rows = CLIENTS.map((client) =>
        Object.keys(weights).map((id) => since(`${client} ${id}`)),
      );
      if (rows.every((row) => sum(row) >= wanted)) return rows;
      return delay(500, undefined);
    },
    { timeoutMs: 120_000 },
  );
  const due = Object.values(weights);
  return got.map((row) => {
    const errors = row.map((requests, i) => {
      const expected = (sum(row) * (due[i] ?? 0)) / sum(due);
      return expected === 0 ? Math.min(1, requests) : Math.abs(requests / expected - 1);
    });
    return Number(Math.max(...errors).toFixed(3));
  });
}
