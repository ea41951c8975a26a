/** Compares a failing endpoint with the endpoints that would take its requests. */
import { FIRST_TRIAL_MS, LONGEST_EJECTION_MS } from "./ejection-time.ts";
import type { EndpointLoad } from "./endpoint-load.ts";

/** The number of consecutive failures that makes an endpoint an outlier. Source: Envoy, `consecutive_5xx`. */
export const OUTLIER_FAILURE_STREAK = 5;

/** Failures count as bad luck if they are at least this likely. The more a decision moves, the lower is its value. */
export const MAX_CHANCE = { oneOfMany: 1e-3, operation: 1e-4, drastic: 1e-6 };

/** If the other endpoints' failure rate rises by this much after an ejection, they probably cannot take the extra load. */
export const HARMFUL_RISE = 0.15;

/** Limits the endpoints or attempts that one request examines. */
export const MAX_EXAMINED = 16;

/**
 * Returns the mean failure rates of the endpoints that could take over; `undefined` if all of them are failing. The expected
 * rate includes current streaks. An idle endpoint cannot prove its recovery, so its failures are forgotten with time.
 * @param usable the usable endpoints, with those that currently receive requests first
 */
export function meanFailureRates(
  usable: Iterable<EndpointLoad>,
  nowMs: number,
  isExcluded?: (load: EndpointLoad) => boolean,
): { readonly measuredRate: number; readonly expectedRate: number } | undefined {
  let [measured, expected, count] = [0, 0, 0];
  for (const load of usable) {
    const { failuresInARow: row, failedAtMs, successRate } = load;
    const isFailing = row >= OUTLIER_FAILURE_STREAK && nowMs - failedAtMs < FIRST_TRIAL_MS;
    if (isFailing || load.ejection !== undefined || isExcluded?.(load)) continue;
    const kept = Math.exp((failedAtMs - nowMs) / LONGEST_EJECTION_MS);
    measured += kept * (1 - successRate);
    expected += kept * Math.max(1 - successRate, row / (row + OUTLIER_FAILURE_STREAK));
    if (++count === MAX_EXAMINED) break;
  }
  if (count === 0) return undefined;
  return { measuredRate: measured / count, expectedRate: expected / count };
}

/** Returns Chernoff's bound for the probability that an endpoint with the given failure rate has this many failures. */
export function chanceOf(failures: number, successes: number, rate: number): number {
  const count = failures + successes;
  if (failures <= count * rate) return 1;
  const ofSuccesses = successes && successes * Math.log((count * (1 - rate)) / successes);
  return Math.exp(failures * Math.log((count * rate) / failures) + ofSuccesses);
}
