/** Compares a failing endpoint with the endpoints that would take its requests. */
import type { EndpointLoad } from "./endpoint-load.ts";

/** The number of consecutive failures that makes an endpoint an outlier. Source: Envoy, `consecutive_5xx`. */
export const OUTLIER_FAILURES = 5;

/** A failure streak counts as chance if the other endpoints would produce it with at least this probability. */
const MAX_CHANCE = { usual: 1e-3, drastic: 1e-6 };

/** Caps the streak length. Otherwise a long streak would outweigh any failure rate of the alternatives. */
const MAX_COUNTED_ROW = 50;

/** A rise of the alternatives' failure rate by this much suggests that they cannot take the load. */
const HARMFUL_RISE = 0.15;

/** The maximum number of alternative endpoints to sample. */
const MAX_COMPARED = 16;

/** After this time without a failure, an endpoint is presumed recovered, since a backup gets no requests to prove it. */
const FAILING_FOR_MS = 4_000;

/** The time constant with which the failure rate of an endpoint without requests decays. */
const FORGETTING_MS = 30_000;

/** The mean failure rates of the endpoints that could take over a failing endpoint's requests. */
export interface AlternativeFailureRates {
  readonly measuredRate: number;
  /** Also accounts for current failure streaks, which the measured average reflects only later. */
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
    // An outlier that awaits its trial request counts as failing for longer, but not forever.
    const failingMs = load.isOnTrial ? 2 * FORGETTING_MS : FAILING_FOR_MS;
    if (load === except || (row >= OUTLIER_FAILURES && ageMs < failingMs)) continue;
    const kept = Math.exp(-ageMs / FORGETTING_MS);
    measured += kept * (1 - successRate);
    expected += kept * Math.max(1 - successRate, row / (row + OUTLIER_FAILURES));
    if (++count === MAX_COMPARED) break;
  }
  return count === 0
    ? undefined
    : { measuredRate: measured / count, expectedRate: expected / count };
}

/**
 * Whether the alternatives are unlikely to fail as often in a row as `load` has.
 *
 * @param isDrastic the ejection would move much traffic, and so needs stronger evidence
 */
export function failsUnusually(
  load: EndpointLoad,
  { expectedRate }: AlternativeFailureRates,
  isDrastic: boolean,
): boolean {
  const chance = expectedRate ** Math.min(load.failuresInARow, MAX_COUNTED_ROW);
  return chance < MAX_CHANCE[isDrastic ? "drastic" : "usual"];
}

/** Whether the other endpoints now fail too. @param former their failure rates at the first ejection */
export function isEjectionHarmful(
  former: AlternativeFailureRates,
  now: AlternativeFailureRates | undefined,
): boolean {
  return now === undefined || now.measuredRate > former.expectedRate + HARMFUL_RISE;
}
