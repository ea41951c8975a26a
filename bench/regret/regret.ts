/** Measures how many requests a primary with a backup loses during partial failures; see README.md. */
import { randomInt } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { monitorEventLoopDelay } from "node:perf_hooks";
import type { BenchResult } from "../result.ts";
import { type Balancer, startEnvoy, startHaproxy, startWeir } from "./balancers.ts";
import { countLost } from "./clients.ts";
import { drawScenarios, FAULTS, type Scenario } from "./scenarios.ts";
import { lostByStaying, scoreOf } from "./score.ts";
import { type ServedScenario, startServers } from "./servers.ts";

const PEERS = ["haproxy", "envoy"];

/** Requests that the benchmark itself delays for longer might time out, and count against a balancer. */
const MAX_STALL_MS = 1_000;

interface RegretOptions {
  /** The names of peers, separated by commas, or `weir` for none. */
  readonly only: string;
  readonly seed: number | undefined;
  readonly say: (line: string) => void;
}

export async function regret({
  only,
  seed = randomInt(2 ** 30),
  say,
}: RegretOptions): Promise<BenchResult> {
  const peers = only === "" ? PEERS : only.split(",").filter((name) => name !== "weir");
  const unknown = peers.find((name) => !PEERS.includes(name));
  if (unknown !== undefined)
    throw new Error(`--only accepts weir, ${PEERS.join(", ")}, but not ${unknown}`);
  say(`To repeat this run, use --seed ${seed}.`);
  const scenarios = drawScenarios(seed);
  const [own = [], ...others] = await measure(["weir", ...peers], scenarios, say);
  for (const [index, one] of scenarios.entries()) {
    const { isHarmed, isLeftFailing } = scoreOf(one, own[index] ?? 0);
    if (isHarmed || isLeftFailing)
      say(`${one.name}: Weir lost ${own[index]}, and staying would lose ${lostByStaying(one)}`);
  }
  const figures = summarize("", scenarios, own);
  const ofPeers: Record<string, number> = Object.assign(
    summarize("staying_", scenarios, scenarios.map(lostByStaying)),
    ...peers.map((name, index) => summarize(`${name}_`, scenarios, others[index] ?? [])),
  );
  const best = Math.min(...peers.map((name) => ofPeers[`${name}_regret`] ?? 0));
  const overBest = peers.length > 0 ? rounded((figures["regret"] ?? 0) / best) : null;
  return {
    figures: { scenarios: scenarios.length, regret_over_best: overBest, ...figures },
    peers: ofPeers,
  };
}

/** Sends the same requests through all balancers at once. @returns the lost requests of each balancer and scenario */
async function measure(
  names: readonly string[],
  scenarios: readonly Scenario[],
  say: (line: string) => void,
): Promise<number[][]> {
  const directory = mkdtempSync(join(tmpdir(), "weir-bench-regret-"));
  const { services, stop } = await startServers(scenarios);
  const start = (name: string): Promise<Balancer> => {
    if (name === "haproxy") return startHaproxy(services);
    if (name === "envoy") return startEnvoy(services);
    return startWeir(directory, services);
  };
  const balancers: Balancer[] = [];
  const load = ({ ports }: Balancer): Promise<number[]> =>
    Promise.all(services.map((one: ServedScenario, index) => countLost(one, ports[index] ?? 0)));
  try {
    for (const name of names) balancers.push(await start(name));
    say(`sending the requests of ${services.length} services through ${names.join(", ")}`);
    const stalls = monitorEventLoopDelay();
    stalls.enable();
    const lost = await Promise.all(balancers.map(load));
    stalls.disable();
    if (stalls.max / 1e6 > MAX_STALL_MS)
      throw new Error("The machine was too busy for a valid result. Run it alone, or with --only.");
    return lost;
  } finally {
    await Promise.all([...balancers.map((one) => one.stop()), stop()]);
    rmSync(directory, { recursive: true, force: true });
  }
}

function summarize(
  prefix: string,
  scenarios: readonly Scenario[],
  lost: readonly number[],
): Record<string, number> {
  const scores = scenarios.map((one, index) => ({ ...one, ...scoreOf(one, lost[index] ?? 0) }));
  const meanRegret = (some: typeof scores): number =>
    rounded(some.reduce((sum, one) => sum + one.regret, 0) / some.length);
  return Object.fromEntries([
    [`${prefix}regret`, meanRegret(scores)],
    [`${prefix}harmed`, scores.filter((one) => one.isHarmed).length],
    [`${prefix}left_failing`, scores.filter((one) => one.isLeftFailing).length],
    ...Object.keys(FAULTS).map((fault) => [
      `${prefix}regret_${fault}`,
      meanRegret(scores.filter((one) => one.fault === fault)),
    ]),
  ]);
}

function rounded(value: number): number {
  return Math.round(value * 1_000) / 1_000;
}
