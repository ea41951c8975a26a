/** Rounds of load on several proxies in turn, so that other load on the machine affects all of them. */
import { median, round } from "../median.ts";
import type { Backend } from "./backends.ts";
import type { ProxySubject, RunningProxy } from "./subject.ts";

/** Results of one round of load on one proxy. */
export interface Round {
  readonly requestsPerSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** Processor time of the proxy's process for one request, in microseconds. */
  readonly cpuUs: number;
}

/** A proxy in the comparison. */
export interface Contestant {
  readonly name: string;
  readonly proxy: RunningProxy;
}

/** A bench's figures by name. */
export type Figures = Record<string, number>;

/** The first rounds compile the hot paths of the Node proxies and open connections. */
const WARM_UP_ROUNDS = 4;

/** Starts the proxies with the same backends, lets `use` measure them, and always ends them. */
export async function withProxies<T>(
  subjects: readonly ProxySubject[],
  backends: readonly Backend[],
  use: (contestants: readonly Contestant[]) => Promise<T>,
): Promise<T> {
  const contestants: Contestant[] = [];
  try {
    for (const { name, start } of subjects)
      contestants.push({ name, proxy: await start(backends) });
    return await use(contestants);
  } finally {
    await Promise.all(contestants.map(({ proxy }) => proxy.stop()));
  }
}

/** @param load runs one round. @returns the medians of each proxy by name. */
export async function inTurn(
  contestants: readonly Contestant[],
  load: (proxy: RunningProxy, isCounted: boolean) => Promise<Round>,
  {
    name,
    rounds,
    say,
    warmUps = WARM_UP_ROUNDS,
  }: { name: string; rounds: number; say: (line: string) => void; warmUps?: number },
): Promise<ReadonlyMap<string, Round>> {
  const seen = new Map(contestants.map((contestant) => [contestant.name, [] as Round[]]));
  for (let number = -warmUps; number < rounds; number++) {
    if (number < 0) say(`${name} warm-up ${number + warmUps + 1} of ${warmUps}`.trim());
    for (const contestant of takingPart(contestants, number)) {
      const figures = await load(contestant.proxy, number >= 0);
      if (number < 0) continue;
      seen.get(contestant.name)?.push(figures);
      say(`${name} ${number + 1} of ${rounds} ${contestant.name}: ${describe(figures)}`.trim());
    }
  }
  return new Map([...seen].map(([contestant, all]) => [contestant, mediansOf(all)]));
}

/** Proxies without a just-in-time compiler need only the last warm-up round. Warm-ups have negative numbers. */
export function takingPart(contestants: readonly Contestant[], number: number): Contestant[] {
  return contestants.filter(
    ({ name }) => number >= -1 || !["envoy", "haproxy", "nginx"].includes(name),
  );
}

/** Adds a round under the names that all proxy benches use. */
export function addRound(figures: Figures, prefix: string, suffix: string, measured: Round): void {
  figures[`${prefix}requests_per_second${suffix}`] = Math.round(measured.requestsPerSecond);
  figures[`${prefix}p50_ms${suffix}`] = round(measured.p50Ms);
  figures[`${prefix}p99_ms${suffix}`] = round(measured.p99Ms);
  figures[`${prefix}cpu_us${suffix}`] = round(measured.cpuUs);
}

function mediansOf(rounds: readonly Round[]): Round {
  return {
    requestsPerSecond: median(rounds.map(({ requestsPerSecond }) => requestsPerSecond)),
    p50Ms: median(rounds.map(({ p50Ms }) => p50Ms)),
    p99Ms: median(rounds.map(({ p99Ms }) => p99Ms)),
    cpuUs: median(rounds.map(({ cpuUs }) => cpuUs)),
  };
}

function describe({ requestsPerSecond, p50Ms, p99Ms, cpuUs }: Round): string {
  return `${requestsPerSecond.toFixed(0)}/s, p50 ${p50Ms} ms, p99 ${p99Ms} ms, ${cpuUs.toFixed(1)} us`;
}
