import type { Random } from "../../../src/core/model/random.ts";

/** Time until the next of events that do not depend on each other. */
export function exponential(random: Random, mean: number): number {
  return -Math.log(1 - random()) * mean;
}

/** What requests take: mostly little, sometimes much. Sigma 1, cut at 25 times the mean. */
export function lognormal(random: Random, mean: number): number {
  const normal = Math.sqrt(-2 * Math.log(1 - random())) * Math.cos(2 * Math.PI * random());
  return Math.min(25 * mean, mean * Math.exp(normal - 0.5));
}
