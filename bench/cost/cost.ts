/** Counts the work per request of this build and the floor; see README.md. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { buildEarlierRelease } from "../../test/e2e/upgrade/upgrade-release.ts";
import { ensureProgramBundle } from "../../test/support/programs/built-program.ts";
import { round } from "../median.ts";
import { type Backend, startBackends } from "../proxy/backends.ts";
import type { Figures } from "../proxy/rounds.ts";
import type { Launch, ProxySubject, RunningProxy } from "../proxy/subject.ts";
import type { BenchResult } from "../result.ts";
import { CONNECTIONS, type CountedLoad, openLoad } from "./counted-load.ts";
import {
  allocatedBytes,
  instructions,
  instrument,
  requireMeters,
  systemCalls,
  underCallgrind,
  WITH_ALLOCATION_REPORTS,
} from "./meters.ts";
import { agentPath, gatewayPath, type RequestPath } from "./paths.ts";

/** Single requests also warm up the code that runs once per turn of the event loop. */
const WARM_UP = { single: 10_000, concurrent: 30_000 };

/** A round includes several collections of the young generation. */
const ROUND_REQUESTS = 4_000;

/** A larger spread adds rounds, up to three times the planned number. */
const MAX_SPREAD = 0.02;

/** Just enough requests that each periodic traffic report covers every backend. */
const QUIET = { batches: 20, pauseMs: 500 };

/** The instructions of a period, and its duration. */
interface Sample {
  readonly total: number;
  readonly seconds: number;
}

interface CostOptions {
  readonly rounds: number;
  readonly only: string;
  /** Another commit to measure. */
  readonly beside: string | undefined;
  readonly say: (line: string) => void;
}

interface Stage extends CostOptions {
  readonly directory: string;
  readonly backends: readonly Backend[];
  readonly path: RequestPath;
}

export async function cost(options: CostOptions): Promise<BenchResult> {
  if (!["", "agent", "gateway"].includes(options.only))
    throw new Error("--only accepts agent or gateway");
  requireMeters();
  const backends = await startBackends();
  const directory = mkdtempSync(join(tmpdir(), "weir-bench-cost-"));
  try {
    const path = options.only === "gateway" ? await gatewayPath(directory) : agentPath();
    return await compare({ ...options, directory, backends: backends.addresses, path }).finally(
      path.stop,
    );
  } finally {
    await backends.stop();
    rmSync(directory, { recursive: true, force: true });
  }
}

async function compare(stage: Stage): Promise<BenchResult> {
  const { directory, path, say, beside } = stage;
  const program = ensureProgramBundle();
  const former = beside && buildEarlierRelease({ directory, note: say }, beside, undefined).main;
  const own = await measure(stage, "weir", (launch) => path.weir(program, launch));
  const baselines = {
    ...(former && {
      former: await measure(stage, "former", (launch) => path.weir(former, launch)),
    }),
    floor: await measure(stage, "floor", path.floor),
  };
  const [figures, peers]: [Figures, Figures] = [{ ...own }, {}];
  for (const [name, theirs] of Object.entries(baselines)) {
    for (const [key, value] of Object.entries(theirs)) {
      peers[`${name}_${key}`] = value;
      if (!key.endsWith("_spread"))
        figures[`${key}_ratio_${name}`] = round((own[key] ?? 0) / value);
    }
  }
  return { figures, peers };
}

async function measure(
  stage: Stage,
  name: string,
  subject: (launch: Launch) => ProxySubject,
): Promise<Figures> {
  const { directory, rounds, say } = stage;
  const figures: Figures = {};
  say(`${name}: warming up under callgrind`);
  await whenWarm(stage, subject(underCallgrind(directory)), async ({ pid }, load) => {
    await instrument(pid);
    const count = async (work: () => Promise<void>): Promise<Sample> => {
      const startedAtMs = performance.now();
      const total = await instructions(pid, directory, work);
      return { total, seconds: (performance.now() - startedAtMs) / 1_000 };
    };
    // Valgrind translates all code again after the switch.
    await load.send(ROUND_REQUESTS, CONNECTIONS);
    const quiet = await count(() => trickle(load));
    for (const [key, inFlight] of Object.entries({
      instructions: CONNECTIONS,
      instructions_single: 1,
    })) {
      const counts: number[] = [];
      while (needsRound(counts, rounds)) {
        const busy = await count(() => load.send(ROUND_REQUESTS, inFlight));
        counts.push(perRequest(busy, quiet));
        say(`round ${counts.length} ${name}: ${counts.at(-1)} ${key}`);
      }
      const { mean, spread } = steadyState(counts, rounds);
      figures[key] = Math.round(mean);
      figures[`${key}_spread`] = round(spread);
    }
  });
  // Valgrind turns each reading of the clock into a system call, so these counts need a process of their own.
  say(`${name}: counting allocations and system calls`);
  await whenWarm(stage, subject(WITH_ALLOCATION_REPORTS), async (proxy, load) => {
    const work = (): Promise<void> => load.send(ROUND_REQUESTS, CONNECTIONS);
    figures["allocated_bytes"] = Math.round((await allocatedBytes(proxy, work)) / ROUND_REQUESTS);
    figures["system_calls"] = round((await systemCalls(proxy.pid, work)) / ROUND_REQUESTS);
    const single = await systemCalls(proxy.pid, () => load.send(ROUND_REQUESTS, 1));
    figures["system_calls_single"] = round(single / ROUND_REQUESTS);
  });
  return figures;
}

/** Deoptimised code and full garbage collections only add instructions, so the cheapest rounds show the steady state. */
function steadyState(counts: readonly number[], rounds: number): { mean: number; spread: number } {
  const steady = counts.toSorted((a, b) => a - b).slice(0, Math.ceil(rounds / 2));
  const mean = steady.reduce((sum, count) => sum + count) / steady.length;
  return { mean, spread: (Math.max(...steady) - Math.min(...steady)) / mean };
}

function needsRound(counts: readonly number[], rounds: number): boolean {
  if (counts.length < rounds) return true;
  return counts.length < 3 * rounds && steadyState(counts, rounds).spread > MAX_SPREAD;
}

async function trickle(load: CountedLoad): Promise<void> {
  for (let batch = 0; batch < QUIET.batches; batch++) {
    await load.send(CONNECTIONS, CONNECTIONS);
    await sleep(QUIET.pauseMs);
  }
}

/** Subtracts a quiet period of equal duration. Otherwise, the share of periodic work would depend on the machine's speed. */
function perRequest(busy: Sample, quiet: Sample): number {
  const scale = busy.seconds / quiet.seconds;
  const requests = ROUND_REQUESTS - scale * QUIET.batches * CONNECTIONS;
  return Math.round((busy.total - scale * quiet.total) / requests);
}

async function whenWarm(
  { backends, path }: Stage,
  subject: ProxySubject,
  use: (proxy: RunningProxy, load: CountedLoad) => Promise<void>,
): Promise<void> {
  const proxy = await subject.start(backends);
  let load: CountedLoad | undefined;
  try {
    load = await openLoad(proxy.address, path);
    await load.send(WARM_UP.single, 1);
    await load.send(WARM_UP.concurrent, CONNECTIONS);
    await use(proxy, load);
  } finally {
    load?.close();
    await proxy.stop();
  }
}
