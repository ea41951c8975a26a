import type { Random } from "../../shared/core/random.ts";

/** Kept short, because a process restarts within seconds, and one connection attempt per second is cheap. */
export const FIRST_EJECTION_MS = 1_000;

/**
 * The longest ejection, which bounds how long a recovered endpoint goes unused. Envoy's is 300 s, but Envoy probes with
 * real requests.
 */
export const LONGEST_EJECTION_MS = 30_000;

/** Failing programs recover more slowly than starting ones, so the backoff of trial requests begins here. */
export const FIRST_TRIAL_MS = 4_000;

/** Varies the ejection time, so that agents do not all reconnect to a failed machine at the same moment. */
const JITTER = 0.2;

/** The time doubles with each failure. @param failures the number of consecutive failures, starting at 1 */
export function ejectionMs(failures: number, random: Random, maxMs = LONGEST_EJECTION_MS): number {
  return Math.min(maxMs, FIRST_EJECTION_MS * 2 ** (failures - 1)) * (1 - JITTER * random());
}

/**
 * Returns the number of consecutive failures, including this one. An endpoint that only occasionally accepts a
 * connection has not recovered, so a failure soon after an ejection ends counts as consecutive.
 * @param former the failures before the last ejection ended; 0 if the endpoint never failed
 * @param sinceReturnMs the time since that ejection ended
 */
export function countConsecutiveFailures(former: number, sinceReturnMs: number): number {
  return sinceReturnMs < LONGEST_EJECTION_MS ? former + 1 : 1;
}
