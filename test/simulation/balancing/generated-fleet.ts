/** Fleets of any shape, made from a seed, for the laws in docs/reference/balancing.md. */
import { newFastRandom } from "../../../src/core/model/fast-random.ts";
import type { Random } from "../../../src/core/model/random.ts";

export interface GeneratedFleet {
  readonly seed: number;
  readonly weights: readonly number[];
  readonly clients: number;
  /** Requests come at this rate whatever happens, or each when another one has ended. */
  readonly loop: "open" | "closed";
  readonly perSecond: number;
  /** Mean time of a request on an idle instance. */
  readonly responseMs: number;
  /** `routes`: one request in twenty takes a hundred times as long as the others. */
  readonly sizes: "similar" | "lognormal" | "routes";
  /** `grpc`: headers come early, and the report with the trailers. `tcp`: only connecting is timed. */
  readonly traffic: "http" | "grpc" | "tcp";
  /** Which instances report their load. `some`: every second one. */
  readonly reports: "none" | "some" | "all";
}

/** As many small values as large ones: the same chance for each power of ten. */
export function between(random: Random, least: number, most: number): number {
  return least * (most / least) ** random();
}

export function oneOf<T>(random: Random, values: readonly T[]): T {
  return values[Math.floor(random() * values.length)] as T;
}

/** Half of the fleets have two or three instances, as most services do. */
export function generateFleet(seed: number): GeneratedFleet {
  const random = newFastRandom(seed);
  const instances = random() < 0.5 ? oneOf(random, [2, 2, 3]) : Math.round(between(random, 4, 100));
  const traffic = oneOf(random, ["http", "http", "grpc", "tcp"] as const);
  return {
    seed,
    weights: generateWeights(random, instances),
    clients: random() < 0.3 ? 1 : Math.round(between(random, 2, 200)),
    loop: oneOf(random, ["open", "closed"] as const),
    perSecond: between(random, 1, 1_000),
    responseMs: between(random, 1, 10_000),
    sizes: oneOf(random, ["similar", "lognormal", "routes"] as const),
    traffic,
    reports:
      traffic === "tcp" ? "none" : oneOf(random, ["all", "all", "all", "some", "none", "none"]),
  };
}

function generateWeights(random: Random, instances: number): number[] {
  const canary = Math.round(between(random, 1, 30));
  const weightOf = oneOf(random, [
    () => 100,
    (index: number) => (index === 0 ? canary : 100),
    () => oneOf(random, [100, 200, 400]),
    () => Math.round(between(random, 10, 1_000)),
  ]);
  return Array.from({ length: instances }, (_, index) => weightOf(index));
}
