import type { RequestCost } from "./request-costs.ts";

/** The lower limit of a factor, so that a slow instance still gets enough requests to show a recovery. */
export const MIN_FACTOR = 0.1;
/** Limits the traffic to an instance that only seems fast, for example because it returns empty pages. */
export const MAX_FACTOR = 3;

/** The largest fraction of the control error that one round corrects. It applies when noise is negligible. */
const MAX_GAIN = 0.6;
const MIN_GAIN = 0.04;

/** A control error of this many standard deviations is corrected with half of the maximum gain. */
const SIGNIFICANT = 2;

/** Extra variance of the log cost, for pauses and bursts that the latency distribution does not show. */
const BASE_VARIANCE = 0.1 ** 2;

/** A new factor is published only if its logarithm differs from the current factor's by more than this. */
const DEADBAND = Math.log(1.12);

export interface LoadFactor {
  /** The controller's state: the logarithm of the desired factor. */
  readonly level: number;
  /** How far `level` was from its target in the last round. */
  readonly error: number;
  /** The published multiplier, which changes only when `level` leaves the deadband. */
  readonly factor: number;
}

const NEUTRAL: LoadFactor = { level: 0, error: 0, factor: 1 };

/**
 * Runs one controller round. The goal is an equal number of in-flight requests per unit of static weight, so each
 * target factor is inverse to the request cost. The median instance keeps its static weight. Targets derive from costs,
 * not traffic shares, to avoid integral windup while clients ignore weights.
 * Source: Dropbox's Robinhood, with in-flight requests as the signal.
 * @returns the next factors of the instances measured at `nowMs`; empty if there are fewer than two costs
 */
export function nextLoadFactors(
  costs: ReadonlyMap<string, RequestCost>,
  present: (id: string) => LoadFactor | undefined,
  nowMs: number,
): Map<string, LoadFactor> {
  const next = new Map<string, LoadFactor>();
  if (costs.size < 2) return next;
  const usualLogMs = median(Array.from(costs.values(), ({ logMs }) => logMs));
  const usualVariance = median(Array.from(costs.values(), ({ variance }) => variance));
  for (const [id, { logMs, variance, atMs }] of costs) {
    if (atMs !== nowMs) continue;
    const { level: former, error: formerError, factor } = present(id) ?? NEUTRAL;
    const error = clampLevel(usualLogMs - logMs) - former;
    // Use at least the median variance, because a sample without the rare slow requests underestimates the variance.
    const noise = Math.max(variance, usualVariance) + usualVariance / costs.size + BASE_VARIANCE;
    // Only an error that persists for two rounds raises the gain, so a single burst or pause has little effect.
    const lasting = error * formerError > 0 ? Math.min(error ** 2, formerError ** 2) : 0;
    const gain = (MAX_GAIN * lasting) / (lasting + SIGNIFICANT ** 2 * noise);
    const level = former + Math.max(MIN_GAIN, gain) * error;
    const isOff = Math.abs(level - Math.log(factor)) > DEADBAND;
    next.set(id, { level, error, factor: isOff ? levelToFactor(level) : factor });
  }
  return next;
}

function clampLevel(level: number): number {
  return Math.min(Math.log(MAX_FACTOR), Math.max(Math.log(MIN_FACTOR), level));
}

function levelToFactor(level: number): number {
  return Math.abs(level) < DEADBAND / 2 ? 1 : Math.round(100 * Math.exp(level)) / 100;
}

function median(values: number[]): number {
  values.sort((a, b) => a - b);
  const middle = (values.length - 1) / 2;
  return ((values[Math.floor(middle)] ?? 0) + (values[Math.ceil(middle)] ?? 0)) / 2;
}
