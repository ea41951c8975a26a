/** A random fleet generated from a seed, used to test the laws in docs/reference/balancing.md. */
import { newFastRandom } from "../../../src/shared/core/fast-random.ts";
import type { Random } from "../../../src/shared/core/random.ts";

export interface GeneratedFleet {
  readonly seed: number;
  readonly weights: readonly number[];
  readonly clients: number;
  /** `open`: requests arrive at a fixed mean rate. `closed`: each request starts when another has ended. */
  readonly loop: "open" | "closed";
  readonly perSecond: number;
  /** Mean time of a request on an idle instance. */
  readonly responseMs: number;
  /** The distribution of request costs. `routes`: one request in twenty takes a hundred times as long as the others. */
  readonly sizes: "similar" | "lognormal" | "routes";
  /** `grpc`: headers arrive early, and the load report is in the trailers. `tcp`: only the connect time is measured. */
  readonly traffic: "http" | "grpc" | "tcp";
  /** Which instances report their load. `some` means every second instance. */
  readonly reports: "none" | "some" | "all";
}

/** Returns a random number between `least` and `most`. Each order of magnitude is equally likely. */
export function randomLogUniform(random: Random, least: number, most: number): number {
  return least * (most / least) ** random();
}

export function oneOf<T>(random: Random, values: readonly T[]): T {
  return values[Math.floor(random() * values.length)] as T;
}

/** Generates a random fleet. Half of the fleets have two or three instances, as most real services do. */
export function generateFleet(seed: number): GeneratedFleet {
  const random = newFastRandom(seed);
  const instances =
    random() < 0.5 ? oneOf(random, [2, 2, 3]) : Math.round(randomLogUniform(random, 4, 100));
  const traffic = oneOf(random, ["http", "http", "grpc", "tcp"] as const);
  return {
    seed,
    weights: generateWeights(random, instances),
    clients: random() < 0.3 ? 1 : Math.round(randomLogUniform(random, 2, 200)),
    loop: oneOf(random, ["open", "closed"] as const),
    perSecond: randomLogUniform(random, 1, 1_000),
    responseMs: randomLogUniform(random, 1, 10_000),
    sizes: oneOf(random, ["similar", "lognormal", "routes"] as const),
    traffic,
    reports:
      traffic === "tcp" ? "none" : oneOf(random, ["all", "all", "all", "some", "none", "none"]),
  };
}

function generateWeights(random: Random, instances: number): number[] {
  const canary = Math.round(randomLogUniform(random, 1, 30));
  const weightOf = oneOf(random, [
    () => 100,
    (index: number) => (index === 0 ? canary : 100),
    () => oneOf(random, [100, 200, 400]),
    () => Math.round(randomLogUniform(random, 10, 1_000)),
  ]);
  return Array.from({ length: instances }, (_, index) => weightOf(index));
}
