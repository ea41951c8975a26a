import { setTimeout as sleep } from "node:timers/promises";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { LoadLoop } from "../../support/load/load-loop.ts";
import type { Prometheus } from "../../support/third-party/prometheus.ts";
import { startAlertPrometheus } from "../alarms/alert-trackers.ts";
import { buildRunOutcome, type RunOutcome, type RunScale } from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";
import { CountingClient } from "./counting-client.ts";
import { type OutcomeMesh, startOutcomeMesh, WAIT_TIMEOUT_MS } from "./outcome-mesh.ts";
import { OUTCOME_CALLER_KINDS, outcomeTestCasesOf } from "./situations.ts";
import { viewFaults } from "./views.ts";

const MAX_ERROR = 0.02;

/** The small run's tolerance. Parallel tests cause stalls, so one time window can differ from the whole run. */
const MAX_ERROR_WHEN_SMALL = 0.15;

/** The request rate per test case. At a lower rate, the edges of `weir stat`'s window would cause too much error. */
const REQUESTS_PER_SECOND = 10;

const MEASURE_MS = 40_000;

/** All clients have joined the steady load before the window of `weir stat` begins. */
const TURNS_PER_CLIENT = 3;

const BURST_SIZE = 12;

/** The number of bursts, and of sparse requests. Half of the sparse requests fail, and a problem needs five failures. */
const ROUNDS = 11;

/** The pause between two bursts, and between two sparse requests. */
const PAUSE_MS = { full: 60_000, small: 4_000 };

/** The time for alarms to fire after the last request: their delay, two polls of the replica, and a scrape. */
const SILENCE_MS = { full: 75_000, small: 10_000 };

/** The delay from the end of a request until it appears in Prometheus. */
const REPORT_MS = 6_000;

/** Maps each outcome to its field in the output of `weir stat`. */
const SHARES = {
  success: "successShare",
  client_error: "clientErrorShare",
  server_error: "serverErrorShare",
  refused: "refusedShare",
  abandoned: "abandonedShare",
  no_response: "noResponseShare",
} as const;

type Counts = Readonly<Record<string, number>>;

/** The statistics that Weir reports during the load, by service. */
interface Shown {
  readonly stat: ReadonlyMap<string, Counts | null>;
  readonly worstOperations: ReadonlyMap<string, string>;
}

/**
 * Runs all failure situations concurrently, and checks that `weir stat`, the metrics and the operator's four views
 * agree with the outcomes that the clients count.
 */
export function runOutcomesScenario(
  scale: RunScale,
  say: (line: string) => void,
): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const cells = outcomeTestCasesOf(scale.isSmall ? ["agent"] : OUTCOME_CALLER_KINDS);
    const mesh = await startOutcomeMesh(stage, cells, scale.isSmall);
    const clients = cells.map((cell) => new CountingClient(cell, mesh.listeners));
    stage.onClose(async () => {
      for (const client of clients) client.close();
    });
    // The run has about 20,000 series, and scraping them every second would overload a small machine.
    const target = { scrape_interval: "3s", static_configs: [{ targets: [mesh.admin] }] };
    const scrape = { job_name: "weir", authorization: { credentials: mesh.token }, ...target };
    // Each of a hundred firing alerts runs a query for its text. Once a second, those would take half a core from the load.
    const prometheus = await startAlertPrometheus(stage, [scrape], scale.isSmall ? 1 : 10);
    const steady = clients.filter(({ cell }) => cell.shape === "steady");
    await load(steady, 3_000, async () => {
      await waitUntil(
        "Prometheus has every service",
        async () => {
          const totals = await totalsIn(prometheus);
          return steady.every(({ cell }) => totals.has(`${cell.service} success`));
        },
        { timeoutMs: WAIT_TIMEOUT_MS },
      );
      for (const agent of mesh.leaving) agent.program().signal("SIGTERM");
      await Promise.all(mesh.leaving.map((agent) => agent.program().exited));
    });
    await sleep(REPORT_MS);
    const before = await totalsIn(prometheus);
    for (const client of clients) client.counts = {};
    stage.note(`${cells.length} clients count`);
    const size = scale.isSmall ? "small" : "full";
    const intermittent = loadIntermittently(clients, PAUSE_MS[size]);
    await sleep((ROUNDS - 1) * PAUSE_MS[size] - MEASURE_MS);
    const shown = await load(steady, MEASURE_MS, () => look(mesh, steady));
    await intermittent;
    await sleep(SILENCE_MS[size]);
    const disagreements = await viewFaults(mesh, prometheus, clients);
    const after = await totalsIn(prometheus);
    const counted = (service: string, outcome: string): number =>
      (after.get(`${service} ${outcome}`) ?? 0) - (before.get(`${service} ${outcome}`) ?? 0);
    const maxError = scale.isSmall ? MAX_ERROR_WHEN_SMALL : MAX_ERROR;
    const faults = clients.map((client, i) =>
      [...faultsOf(client, shown as Shown, counted, maxError), ...(disagreements[i] ?? [])].map(
        (fault) => `${client.cell.service} (${client.cell.situation.name}): ${fault}`,
      ),
    );
    const figures = {
      situations: cells.length,
      wrong: faults.filter((own) => own.length > 0).length,
      requests: clients.reduce((sum, { counts }) => sum + sumOf(counts), 0),
    };
    return buildRunOutcome("outcomes", figures, faults.flat());
  });
}

/** Sends an open-loop load. @param atEnd runs after `forMs`, while the load continues */
async function load<Result>(
  clients: readonly CountingClient[],
  forMs: number,
  atEnd?: () => Promise<Result>,
): Promise<Result | undefined> {
  // The clients join one by one. If all opened their connections at once, healthy requests would exceed the 1 s timeout.
  const loop = new LoadLoop({ everyMs: 1_000 / REQUESTS_PER_SECOND }, (turn) =>
    Promise.all(clients.slice(0, 1 + turn / TURNS_PER_CLIENT).map((client) => client.next())),
  );
  const result = await sleep(forMs)
    .then(atEnd)
    .finally(() => void loop.stop());
  await waitUntil("all requests end", () => clients.every((one) => !one.inFlight), {
    timeoutMs: WAIT_TIMEOUT_MS,
  });
  await loop.finish();
  return result ?? undefined;
}

/** Sends the bursts and the sparse requests. The clients take turns, so that the bursts do not overload the machine. */
async function loadIntermittently(all: readonly CountingClient[], pauseMs: number): Promise<void> {
  const clients = all.filter(({ cell }) => cell.shape !== "steady");
  const rounds = clients.flatMap((client, i) =>
    Array.from({ length: ROUNDS }, async (_, round) => {
      await sleep((round + i / clients.length / 2) * pauseMs);
      const length = client.cell.shape === "bursts" ? BURST_SIZE : 1;
      await Promise.all(Array.from({ length }, () => client.next()));
    }),
  );
  await Promise.all(rounds);
}

async function totalsIn(prometheus: Prometheus): Promise<Map<string, number>> {
  const series = await prometheus.query("sum by (service, outcome) (weir_requests_total)");
  return new Map(
    series.map(({ metric, value }) => [`${nameOf(metric["service"])} ${metric["outcome"]}`, value]),
  );
}

async function look(mesh: OutcomeMesh, clients: readonly CountingClient[]): Promise<Shown> {
  const stat = async (...service: string[]) =>
    JSON.parse(await mesh.weir("stat", ...service, "-o", "json"));
  const services: { service: string; requests: Counts | null }[] = (await stat()).services;
  const worstOperations = new Map<string, string>();
  for (const { cell } of clients.filter(({ cell }) => cell.situation.name === "method")) {
    const [{ name = "", requests = undefined } = {}] = (await stat(cell.service)).operations;
    worstOperations.set(cell.service, `${name} ${requests?.causes[0]?.cause}`);
  }
  return {
    stat: new Map(services.map(({ service, requests }) => [nameOf(service), requests])),
    worstOperations,
  };
}

function faultsOf(
  { cell, counts }: CountingClient,
  { stat, worstOperations }: Shown,
  counted: (service: string, outcome: string) => number,
  maxError: number,
): string[] {
  const { service, protocol, shape } = cell;
  const all = sumOf(counts);
  const faults = Object.keys(counts).flatMap((one) => (one in SHARES ? [] : `a client got ${one}`));
  for (const [outcome, field] of Object.entries(SHARES)) {
    const truth = counts[outcome] ?? 0;
    const [metric, share] = [counted(service, outcome), stat.get(service)?.[field] ?? Number.NaN];
    if (Math.abs(metric - truth) > maxError * all)
      faults.push(`${outcome}: ${truth} of ${all}, and ${metric} in the metrics`);
    if (shape === "steady" && !(Math.abs(share - truth / all) <= maxError))
      faults.push(`${outcome}: ${truth} of ${all}, and a share of ${share} in weir stat`);
  }
  const failing = protocol === "grpc" ? "shop.Orders/Fail INTERNAL" : "GET /Fail/:id 500";
  const worst = worstOperations.get(service) ?? failing;
  if (worst !== failing) faults.push(`its first operation is ${worst}`);
  return faults;
}

function sumOf(counts: Counts): number {
  return Object.values(counts).reduce((sum, count) => sum + count, 0);
}

function nameOf(key = ""): string {
  return key.replace("default/", "");
}
