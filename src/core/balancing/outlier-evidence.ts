/** Compares a failing endpoint with the endpoints that would take its requests. */
import type { EndpointLoad } from "./endpoint-load.ts";

/** Failed requests in a row that make an endpoint an outlier. Source: Envoy, `consecutive_5xx`. */
export const OUTLIER_FAILURES = 5;

/** A row of failures that the alternatives would have with a higher probability may be chance. */
const MAX_CHANCE = { usual: 1e-3, drastic: 1e-6 };

/** A longer row proves nothing more. Without this limit, it would outweigh any failure rate of the alternatives. */
const MAX_COUNTED_ROW = 50;

/** A rise of the alternatives' failure rate by this much suggests that they cannot take the load. */
const HARMFUL_RISE = 0.15;

/** This many alternatives show how all of them do. */
const MAX_COMPARED = 16;

/** After this time without a failure, a failing endpoint may have recovered. A backup gets no request that could show it. */
const FAILING_FOR_MS = 4_000;

/** The time constant with which the failures of an endpoint without requests are forgotten. */
const FORGETTING_MS = 30_000;

/** The mean failure rates of the endpoints that could take the requests of another one. */
export interface Alternatives {
  readonly measuredRate: number;
  /** Includes rows of failures, which an average shows only later. */
  readonly expectedRate: number;
}

/**
 * An endpoint without requests, such as a backup, counts as an alternative that does not fail.
 *
 * @param usable the endpoints that get requests now come first
 * @returns `undefined` if all of them are failing
 */
export function alternativesAmong(
  usable: Iterable<EndpointLoad>,
  nowMs: number,
  except?: EndpointLoad,
): Alternatives | undefined {
  let [measured, expected, count] = [0, 0, 0];
  for (const load of usable) {
    const { failuresInARow: row, failedAtMs, successRate } = load;
    const ageMs = nowMs - failedAtMs;
    // An outlier counts as failing until its trial, unless no request comes to try it.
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
  { expectedRate }: Alternatives,
  isDrastic: boolean,
): boolean {
  const chance = expectedRate ** Math.min(load.failuresInARow, MAX_COUNTED_ROW);
  return chance < MAX_CHANCE[isDrastic ? "drastic" : "usual"];
}

/** Whether ejections do harm, or no longer help. @param former the alternatives at the first of the ejections */
export function isEjectionHarmful(former: Alternatives, now: Alternatives | undefined): boolean {
  return now === undefined || now.measuredRate > former.expectedRate + HARMFUL_RISE;
}
