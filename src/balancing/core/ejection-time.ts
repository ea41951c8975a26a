import type { Random } from "../../shared/core/random.ts";

/** Events within this time belong together, such as those of one page load. It is also the first pause between probes. */
export const MOMENT_MS = 1_000;

/** Failing programs recover more slowly than starting ones, so the backoff of trial requests begins here. */
export const FIRST_TRIAL_MS = 4_000;

/** Bounds how long a recovered endpoint goes unused. Envoy's bound is 300 s, but Envoy probes with real requests. */
export const LONGEST_EJECTION_MS = 30_000;

/** Varies the ejection time, so that agents do not all reconnect to a failed machine at the same moment. */
const JITTER = 0.2;

/** The time doubles with each failure. @param failures the number of consecutive failures, starting at 1 */
export function ejectionMs(failures: number, random: Random, maxMs = LONGEST_EJECTION_MS): number {
  return Math.min(maxMs, MOMENT_MS * 2 ** (failures - 1)) * (1 - JITTER * random());
}

/** Needs no jitter, because each caller sees failures at different times. @param trials the trials so far */
export function trialBackoffMs(trials: number): number {
  return Math.min(LONGEST_EJECTION_MS, FIRST_TRIAL_MS * 2 ** trials);
}
