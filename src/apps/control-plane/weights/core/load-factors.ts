import type { Cost } from "./request-costs.ts";

/** A slow instance keeps enough requests to show that it has recovered. */
export const MIN_FACTOR = 0.1;
/** An instance that only seems fast, for example because it answers with empty pages, gets no more than this. */
export const MAX_FACTOR = 3;

/** The part of its error that a factor moves in one round: more for an error that chance cannot explain. */
const MAX_GAIN = 0.6;
const MIN_GAIN = 0.04;

/** An error of this many standard deviations gets half of the gain. */
const SIGNIFICANT = 2;

/** Pauses and bursts that the spread of latencies does not show, as a variance of the logarithm. */
const BASE_VARIANCE = 0.1 ** 2;

/** Clients get a new factor only when it is off by more than this. */
const DEADBAND = Math.log(1.12);

/** What multiplies the static weight of one instance. */
export interface LoadFactor {
  /** The controller's state: the logarithm of the factor that it wants. */
  readonly level: number;
  /** How far `level` was from its target in the last round. */
  readonly error: number;
  /** What clients get. */
  readonly factor: number;
}

const NEUTRAL: LoadFactor = { level: 0, error: 0, factor: 1 };

/**
 * One round of the controller. It aims at equal requests in flight for each unit of static weight, which a factor inverse
 * to the cost of a request gives. The median instance keeps its static weight.
 * Source: Dropbox's Robinhood, with in-flight requests as the signal. The target comes from costs and not from shares, so
 * that nothing winds up while clients ignore weights.
 *
 * @returns the next factors of the instances that were measured at `nowMs`; none with fewer than two costs
 */
export function nextFactors(
  costs: ReadonlyMap<string, Cost>,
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
    const error = bounded(usualLogMs - logMs) - former;
    // A sample that missed the rare long requests looks both fast and certain.
    const noise = Math.max(variance, usualVariance) + usualVariance / costs.size + BASE_VARIANCE;
    // One bad round, such as a burst or a pause, moves little: only what two rounds agree on counts.
    const lasting = error * formerError > 0 ? Math.min(error ** 2, formerError ** 2) : 0;
    const gain = (MAX_GAIN * lasting) / (lasting + SIGNIFICANT ** 2 * noise);
    const level = former + Math.max(MIN_GAIN, gain) * error;
    const isOff = Math.abs(level - Math.log(factor)) > DEADBAND;
    next.set(id, { level, error, factor: isOff ? rounded(level) : factor });
  }
  return next;
}

function bounded(level: number): number {
  return Math.min(Math.log(MAX_FACTOR), Math.max(Math.log(MIN_FACTOR), level));
}

function rounded(level: number): number {
  return Math.abs(level) < DEADBAND / 2 ? 1 : Math.round(100 * Math.exp(level)) / 100;
}

function median(values: number[]): number {
  values.sort((a, b) => a - b);
  const middle = (values.length - 1) / 2;
  return ((values[Math.floor(middle)] ?? 0) + (values[Math.ceil(middle)] ?? 0)) / 2;
}
