import type { Random } from "../../../src/shared/core/random.ts";

/** Draws an exponentially distributed interval, such as the time between independent events. */
export function drawExponential(random: Random, mean: number): number {
  return -Math.log(1 - random()) * mean;
}

/** Draws a log-normal request latency with sigma 1, capped at 25 times the mean. */
export function drawLogNormal(random: Random, mean: number): number {
  const normal = Math.sqrt(-2 * Math.log(1 - random())) * Math.cos(2 * Math.PI * random());
  return Math.min(25 * mean, mean * Math.exp(normal - 0.5));
}
