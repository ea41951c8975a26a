/** Compares a failing endpoint with the endpoints that would take its requests. */
import type { EndpointLoad } from "./endpoint-load.ts";

/** The number of consecutive failures that makes an endpoint an outlier. Source: Envoy, `consecutive_5xx`. */
export const OUTLIER_FAILURE_STREAK = 5;

/**
 * A failure streak is attributed to chance if the other endpoints would have such a streak with at least this
 * probability.
 */
const MAX_CHANCE = { usual: 1e-3, drastic: 1e-6 };

/**
 * At most this many consecutive failures count. Otherwise a long streak would outweigh any failure rate of the other
 * endpoints.
 */
const MAX_COUNTED_ROW = 50;

/** If the other endpoints' failure rate rises by this much after an ejection, they probably cannot take the extra load. */
export const HARMFUL_RISE = 0.15;

/** The maximum number of alternative endpoints to sample. */
const MAX_COMPARED = 16;

/**
 * An endpoint is presumed recovered this long after its last failure, because an idle backup gets no requests to prove
 * it.
 */
const FAILING_FOR_MS = 4_000;

/** How fast an endpoint's failures are forgotten while it gets no requests (an exponential time constant). */
const FORGETTING_MS = 30_000;

/** The mean failure rates of the endpoints that could take over a failing endpoint's requests. */
export interface AlternativeFailureRates {
  readonly measuredRate: number;
  /** The failure rate including current failure streaks, which `measuredRate` reflects only later. */
  readonly expectedRate: number;
}

/**
 * Computes the mean failure rates of the alternatives. An idle endpoint, such as a backup, counts as not failing.
 * @param usable the usable endpoints, with those that currently receive requests first
 * @returns `undefined` if all of them are failing
 */
export function meanFailureRates(
  usable: Iterable<EndpointLoad>,
  nowMs: number,
  except?: EndpointLoad,
): AlternativeFailureRates | undefined {
  let [measured, expected, count] = [0, 0, 0];
  for (const load of usable) {
    const { failuresInARow: row, failedAtMs, successRate } = load;
    const ageMs = nowMs - failedAtMs;
    const isFailing = row >= OUTLIER_FAILURE_STREAK && ageMs < FAILING_FOR_MS;
    if (load === except || isFailing || load.ejection !== undefined) continue;
    const kept = Math.exp(-ageMs / FORGETTING_MS);
    measured += kept * (1 - successRate);
    expected += kept * Math.max(1 - successRate, row / (row + OUTLIER_FAILURE_STREAK));
    if (++count === MAX_COMPARED) break;
  }
  return count === 0
    ? undefined
    : { measuredRate: measured / count, expectedRate: expected / count };
}

/**
 * Whether the failure streak of `load` is too long to be chance, given the other endpoints' failure rate.
 * @param isDrastic whether the ejection would move much traffic, and so needs stronger evidence
 */
export function isStreakSignificant(
  load: EndpointLoad,
  { expectedRate }: AlternativeFailureRates,
  isDrastic: boolean,
): boolean {
  const chance = expectedRate ** Math.min(load.failureStreak, MAX_COUNTED_ROW);
  return chance < MAX_CHANCE[isDrastic ? "drastic" : "usual"];
}

/** Whether this many consecutive failures are too many for an endpoint that merely fails at the given rate. */
export function isBeyondChance(failures: number, usualRate: number): boolean {
  return failures >= MAX_COUNTED_ROW || usualRate ** failures < MAX_CHANCE.drastic;
}

export function recentFailureRate(
  { failedAtMs, successRate }: EndpointLoad,
  nowMs: number,
): number {
  return Math.exp((failedAtMs - nowMs) / FORGETTING_MS) * (1 - successRate);
}

/**
 * Whether the ejections are harmful or useless, because the other endpoints now fail more often or none is left.
 * @param former the other endpoints' failure rates at the first ejection
 */
export function isEjectionHarmful(
  former: AlternativeFailureRates,
  now: AlternativeFailureRates | undefined,
): boolean {
  return now === undefined || now.measuredRate > former.expectedRate + HARMFUL_RISE;
}
