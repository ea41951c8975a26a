/** All watchers of a cluster lose their connections at once, and one replica is killed; see README.md. */
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { credentials } from "@grpc/grpc-js";
import { DiscoveryServiceClient, type ResolveResponse } from "../../src/gen/weir/v1/discovery.ts";
import { EMPTY_DIGEST } from "../../src/shared/core/digest.ts";
import { waitUntil } from "../../test/support/harness/wait-until.ts";
import { checkoutOf } from "../checkout.ts";
import { startCluster } from "../cluster.ts";
import { median, round } from "../median.ts";
import { collectGarbage, cpuSince, pathOf, type Replica, residentBytes } from "../processes.ts";
import { Remote } from "../remote.ts";
import type { BenchResult } from "../result.ts";
import { connectRegistry, register, registerMany } from "../watch/registry.ts";
import { floorStorm, type StormCost } from "./floor.ts";
import {
  type Answers,
  CLIENTS,
  digestText,
  INSTANCES_PER_SERVICE,
  type MessageCounts,
  noAnswers,
  noMessages,
  SERVICES,
  type StormCommand,
  type StormReport,
  serviceName,
} from "./protocol.ts";

const WATCHERS = 10_000;
const QUICK_WATCHERS = 1_000;
/** Each change reaches 170 of 10,000 watchers. At 50 changes a second, updates take most of the clients' time on two cores. */
const CHANGES_PER_SECOND = 10;

/** How long instances change before the storm begins. The watchers receive these changes as deltas. */
const LEAD_MS = 2_000;
/** The time allowed for reconnecting, which amounts to two minutes for 10,000 watchers. */
const BACK_TIMEOUT_MS_A_WATCHER = 12;
/** The time for the last change to reach all watchers. A list that still differs after this time counts as wrong. */
const SPREAD_TIMEOUT_MS = 30_000;

export interface StormOptions {
  readonly rounds: number;
  /** Uses a tenth of the default number of watchers. */
  readonly quick: boolean;
  /** The number of watchers; `0` selects the default. */
  readonly watchers: number;
  /** A commit to compare with. Its servers and clients run one storm after each storm of this build. */
  readonly beside: string | undefined;
  readonly say: (line: string) => void;
}

/** Results of one storm. */
interface Storm extends StormCost {
  readonly to95Ms: number;
  readonly to100Ms: number;
  readonly missing: number;
  readonly answers: Answers;
  readonly failures: number;
  readonly lagP99Ms: number;
  readonly lagMaxMs: number;
  /** The highest CPU time between two samples of the event loop. */
  readonly busiestMs: number;
  readonly serverBytes: number;
  readonly perWatcher: MessageCounts;
  readonly wrongLists: number;
}

/** The rounds are limited, because each storm starts its own cluster and takes a minute. */
const MAX_ROUNDS = 5;

export async function storm({
  rounds,
  say,
  beside,
  ...options
}: StormOptions): Promise<BenchResult> {
  const watchers = options.watchers || (options.quick ? QUICK_WATCHERS : WATCHERS);
  const former = beside && checkoutOf(beside);
  const [storms, formerStorms]: [Storm[], Storm[]] = [[], []];
  const floors: (StormCost & { readonly ratio: number })[] = [];
  for (let i = 0; i < Math.min(rounds, MAX_ROUNDS); i++) {
    say(`storm ${i + 1} of ${Math.min(rounds, MAX_ROUNDS)}: opening ${watchers} watchers`);
    const one = await raise(watchers, say, pathOf(".."));
    say(describe(one));
    storms.push(one);
    const floor = await floorStorm(watchers, one.perWatcher);
    say(`floor: ${describeCost(floor)}`);
    floors.push({ ...floor, ratio: one.cpuMsAWatcher / floor.cpuMsAWatcher });
    if (!former) continue;
    const other = await raise(watchers, say, former);
    say(`${beside}: ${describe(other)}`);
    formerStorms.push(other);
  }
  const of = (read: (each: Storm) => number, some = storms) => round(median(some.map(read)));
  return {
    figures: {
      cpu_over_floor: round(median(floors.map(({ ratio }) => ratio))),
      to_95_ms: of(({ to95Ms }) => to95Ms),
      ...(former && {
        to_95_ratio_former: round(
          of(({ to95Ms }) => to95Ms) / of(({ to95Ms }) => to95Ms, formerStorms),
        ),
      }),
      to_100_ms: of(({ to100Ms }) => to100Ms),
      resumed_share: Math.min(...storms.map(({ answers }) => resumedShare(answers))),
      unchanged_snapshots: Math.max(...storms.map(({ answers }) => answers.unchangedSnapshot)),
      loop_lag_p99_ms: of(({ lagP99Ms }) => lagP99Ms),
      loop_lag_max_ms: of(({ lagMaxMs }) => lagMaxMs),
      loop_cpu_max_ms: of(({ busiestMs }) => busiestMs),
      cpu_ms_a_watcher: of(({ cpuMsAWatcher }) => cpuMsAWatcher),
      server_cpu_ms_a_watcher: of(({ serverCpuMsAWatcher }) => serverCpuMsAWatcher),
      wrong_lists: Math.max(...storms.map(({ wrongLists }) => wrongLists)),
      not_back: Math.max(...storms.map(({ missing }) => missing)),
      failed_connections: of(({ failures }) => failures),
      server_megabytes: of(({ serverBytes }) => serverBytes / 1e6),
    },
    peers: {
      floor_cpu_ms_a_watcher: round(median(floors.map((one) => one.cpuMsAWatcher))),
      floor_server_cpu_ms_a_watcher: round(median(floors.map((one) => one.serverCpuMsAWatcher))),
      ...(former && {
        former_to_95_ms: of(({ to95Ms }) => to95Ms, formerStorms),
        former_cpu_ms_a_watcher: of(({ cpuMsAWatcher }) => cpuMsAWatcher, formerStorms),
        former_server_cpu_ms_a_watcher: of((one) => one.serverCpuMsAWatcher, formerStorms),
      }),
    },
  };
}

async function raise(
  watchers: number,
  say: (line: string) => void,
  checkout: string,
): Promise<Storm> {
  const main = join(checkout, "src/apps/cli/main.ts");
  const cluster = await startCluster({ preload: "lag-on-signal.ts", main });
  const clients = Array.from(
    { length: CLIENTS },
    () => new Remote<StormCommand>(join(checkout, "bench/storm/client.ts")),
  );
  const [a, b, c] = cluster.replicas;
  let stopChanges = () => Promise.resolve();
  try {
    await fill([a, b]);
    const addresses = cluster.replicas.map(({ address }) => address);
    const share = watchers / CLIENTS;
    const openedAt = performance.now();
    await Promise.all(
      clients.map((client, i) =>
        client.ask({ type: "open", addresses, first: i * share, count: share }),
      ),
    );
    say(
      `${watchers} watchers opened within ${((performance.now() - openedAt) / 1e3).toFixed(1)} s`,
    );
    stopChanges = change([a, b]);
    await delay(LEAD_MS);
    await Promise.all([a, b].map(lagOf));
    const [allMs, serversMs] = [cpuSince([a, b, ...clients]), cpuSince([a, b])];
    const timeoutMs = watchers * BACK_TIMEOUT_MS_A_WATCHER;
    process.kill(c.pid, "SIGKILL");
    await Promise.all(clients.map((client) => client.ask({ type: "break" })));
    const reports = await Promise.all(
      clients.map((client) => client.ask<StormReport>({ type: "back", timeoutMs })),
    );
    const cpu = { cpuMsAWatcher: allMs() / watchers, serverCpuMsAWatcher: serversMs() / watchers };
    const lags = await Promise.all([a, b].map(lagOf));
    const serverBytes = residentBytes(a.pid);
    await stopChanges();
    const wrongLists = await wrongListsOf(clients, a);
    return {
      ...sumOf(reports, timeoutMs),
      ...worstOf(lags),
      serverBytes,
      ...cpu,
      perWatcher: meanMessages(reports, watchers),
      wrongLists,
    };
  } finally {
    await stopChanges();
    await Promise.all(clients.map((client) => client.close()));
    await cluster.stop();
  }
}

function meanMessages(reports: readonly StormReport[], watchers: number): MessageCounts {
  const mean = noMessages();
  for (const { messages = noMessages() } of reports) {
    for (const key of Object.keys(mean) as (keyof MessageCounts)[])
      mean[key] += messages[key] / watchers;
  }
  return mean;
}

async function fill(replicas: readonly Replica[]): Promise<void> {
  const registries = replicas.map(({ address }) => connectRegistry(address));
  for (let i = 0; i < SERVICES; i++) {
    const registry = registries[i % registries.length];
    if (registry) await registerMany(registry, serviceName(i), INSTANCES_PER_SERVICE);
  }
  for (const registry of registries) registry.close();
}

/** Counts the watchers' lists that still differ from the replica's after the last change has had time to spread. */
async function wrongListsOf(
  clients: readonly Remote<StormCommand>[],
  replica: Replica,
): Promise<number> {
  for (const startedAtMs = performance.now(); ; await delay(1_000)) {
    const digests = await digestsOf(replica);
    const wrong = await Promise.all(
      clients.map((client) => client.ask<number>({ type: "compare", digests })),
    );
    const count = wrong.reduce((sum, each) => sum + each, 0);
    if (count === 0 || performance.now() - startedAtMs > SPREAD_TIMEOUT_MS) return count;
  }
}

/** Digests of a replica's services. */
async function digestsOf({ address }: Replica): Promise<Record<string, string>> {
  const discovery = new DiscoveryServiceClient(address, credentials.createInsecure());
  const digests: Record<string, string> = {};
  for (let i = 0; i < SERVICES; i++) {
    const request = { namespace: "default", service: serviceName(i), metadata: new Map() };
    const { digest } = await new Promise<ResolveResponse>((resolve, reject) => {
      discovery.resolve(request, (error, value) =>
        error === null ? resolve(value) : reject(error),
      );
    });
    digests[serviceName(i)] = digestText(digest ?? EMPTY_DIGEST);
  }
  discovery.close();
  return digests;
}

/** Changes one instance after another, each at the replica that owns it. @returns a function that stops the changes */
function change(replicas: readonly Replica[]): () => Promise<void> {
  const registries = replicas.map(({ address }) => connectRegistry(address));
  const failures: unknown[] = [];
  let isStopped = false;
  let count = 0;
  const startedAtMs = performance.now();
  const timer = setInterval(() => {
    const due = ((performance.now() - startedAtMs) / 1_000) * CHANGES_PER_SECOND;
    for (; count < due; count++) {
      const service = (count * 7) % SERVICES;
      const registry = registries[service % registries.length];
      if (registry === undefined) continue;
      const index = Math.floor(count / SERVICES) % INSTANCES_PER_SERVICE;
      register(registry, serviceName(service), index, count + 1).catch((error: unknown) =>
        failures.push(error),
      );
    }
  }, 5);
  return async () => {
    if (isStopped) return;
    isStopped = true;
    clearInterval(timer);
    for (const registry of registries) registry.close();
    if (failures.length > 0)
      throw new Error(`${failures.length} changes failed`, { cause: failures[0] });
  };
}

interface Lag {
  readonly p99Ms: number;
  readonly maxMs: number;
  /** Processor time of the longest turn. */
  readonly busiestMs: number;
}

/** The lag since the last call (see lag-on-signal.ts). */
async function lagOf(replica: Replica): Promise<Lag> {
  const before = replica.output().split("lag ").length;
  collectGarbage(replica.pid);
  await waitUntil("the server's lag is known", () => {
    const parts = replica.output().split("lag ");
    return parts.length > before && parts.at(-1)?.includes("\n");
  });
  const [p99Ms = 0, maxMs = 0, busiestMs = 0] = (replica.output().split("lag ").at(-1) ?? "")
    .split(/\s/)
    .map(Number);
  return { p99Ms, maxMs, busiestMs };
}

function worstOf(lags: readonly Lag[]): Pick<Storm, "lagP99Ms" | "lagMaxMs" | "busiestMs"> {
  return {
    busiestMs: Math.max(...lags.map(({ busiestMs }) => busiestMs)),
    lagP99Ms: Math.max(...lags.map(({ p99Ms }) => p99Ms)),
    lagMaxMs: Math.max(...lags.map(({ maxMs }) => maxMs)),
  };
}

function sumOf(
  reports: readonly StormReport[],
  timeoutMs: number,
): Pick<Storm, "to95Ms" | "to100Ms" | "missing" | "answers" | "failures"> {
  const startMs = Math.min(...reports.map(({ brokenAtMs }) => brokenAtMs));
  const took = reports.flatMap(({ backAtMs }) => backAtMs.map((atMs) => atMs - startMs));
  took.sort((x, y) => x - y);
  const missing = reports.reduce((sum, report) => sum + report.missing, 0);
  const answers = noAnswers();
  for (const report of reports) {
    for (const kind of Object.keys(answers) as (keyof Answers)[])
      answers[kind] += report.answers[kind];
  }
  // Missing watchers count as the last ones.
  const at95 = Math.ceil((took.length + missing) * 0.95) - 1;
  return {
    to95Ms: took[at95] ?? timeoutMs,
    to100Ms: missing > 0 ? timeoutMs : (took.at(-1) ?? 0),
    missing,
    answers,
    failures: reports.reduce((sum, { failures }) => sum + failures, 0),
  };
}

function resumedShare({ resumed, delta, snapshot, absent, pending }: Answers): number {
  return round((resumed + delta) / Math.max(1, resumed + delta + snapshot + absent + pending));
}

function describe(storm: Storm): string {
  const seconds = (ms: number) => `${(ms / 1_000).toFixed(1)} s`;
  const { resumed, delta, snapshot, unchangedSnapshot, absent, pending } = storm.answers;
  return [
    `95 % back after ${seconds(storm.to95Ms)}, all after ${seconds(storm.to100Ms)}, missing ${storm.missing}, wrong lists ${storm.wrongLists}`,
    `answers: ${resumed} resumed, ${delta} deltas, ${snapshot} snapshots (${unchangedSnapshot} unchanged), ${absent} absent, ${pending} pending`,
    `failed attempts ${storm.failures}; loop lag p99 ${storm.lagP99Ms} ms, max ${storm.lagMaxMs} ms, longest turn ${storm.busiestMs} ms of CPU; ${(storm.serverBytes / 1e6).toFixed(0)} MB a server`,
    `a watcher sent ${storm.perWatcher.sent.toFixed(1)} messages and received ${storm.perWatcher.received.toFixed(1)}`,
    describeCost(storm),
  ].join("\n");
}

function describeCost({ cpuMsAWatcher, serverCpuMsAWatcher }: StormCost): string {
  return `${cpuMsAWatcher.toFixed(1)} ms of CPU a watcher, ${serverCpuMsAWatcher.toFixed(1)} of them in servers`;
}
