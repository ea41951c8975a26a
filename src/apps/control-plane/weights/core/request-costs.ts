import { AttemptCounter } from "../../../../telemetry/core/attempt-counter.ts";
import { LATENCY_BOUNDS_MS, toWholeBuckets } from "../../../../telemetry/core/latency-histogram.ts";
import type { ServiceTraffic } from "../../../../telemetry/core/traffic-report.ts";

export const MAX_COST_AGE_MS = 30_000;

export const MIN_REQUESTS_PER_COST = 10;

/** Added to every latency, so that smaller differences (network and scheduler noise) have little effect. */
const LATENCY_FLOOR_MS = 1;

/** Inflates the variance, because requests that wait in the same queue are not independent samples. */
const CORRELATION = 4;

/** The lower limit of the success rate, which keeps the cost finite for an instance that fails every request. */
const MIN_SUCCESS_SHARE = 0.01;

/** The time that an instance spends per successful request: its mean in-flight requests divided by its request rate. */
export interface RequestCost {
  /** The natural logarithm of the cost in milliseconds. */
  readonly logMs: number;
  /** The estimated variance of `logMs`. */
  readonly variance: number;
  readonly atMs: number;
}

interface Meter {
  sum: AttemptCounter;
  sinceMs: number;
  cost: RequestCost | undefined;
}

export class RequestCosts {
  readonly #served = new Map<string, Meter>();
  readonly #sent = new Map<string, Meter>();

  get isEmpty(): boolean {
    return this.#served.size + this.#sent.size === 0;
  }

  add({ endpoints, isServed }: ServiceTraffic, nowMs: number): void {
    const meters = isServed ? this.#served : this.#sent;
    for (const endpoint of endpoints) {
      const meter = meters.getOrInsertComputed(endpoint.id, () => ({
        sum: new AttemptCounter(),
        sinceMs: nowMs,
        cost: undefined,
      }));
      meter.sum.add(endpoint);
    }
  }

  /** Discards an instance's measurements, which would not apply to its next process. */
  forget(id: string): void {
    this.#served.delete(id);
    this.#sent.delete(id);
  }

  /**
   * Ends a round and returns the server-side or the client-side costs, whichever cover more instances. The two are
   * never mixed, because client-side latencies include the network.
   */
  measure(nowMs: number): ReadonlyMap<string, RequestCost> {
    const [served, sent] = [costsOf(this.#served, nowMs), costsOf(this.#sent, nowMs)];
    return served.size >= sent.size ? served : sent;
  }
}

function costsOf(meters: Map<string, Meter>, nowMs: number): Map<string, RequestCost> {
  const costs = new Map<string, RequestCost>();
  for (const [id, meter] of meters) {
    if (meter.sum.ended >= MIN_REQUESTS_PER_COST) {
      meter.cost = costOf(meter.sum, nowMs);
      meter.sum = new AttemptCounter();
      meter.sinceMs = nowMs;
    }
    if (nowMs - meter.sinceMs > MAX_COST_AGE_MS) meters.delete(id);
    else if (meter.cost !== undefined) costs.set(id, meter.cost);
  }
  return costs;
}

/** Divides the mean latency by the squared success rate, so that fast errors never lower the cost. */
function costOf(sum: AttemptCounter, atMs: number): RequestCost | undefined {
  const { succeeded, clientErrors, failed, ended, latencySumMs } = sum;
  const meanMs = latencySumMs / Math.max(1, succeeded + failed);
  const successShare = Math.max(MIN_SUCCESS_SHARE, Math.max(0, succeeded - clientErrors) / ended);
  // If nearly all requests fail, the latency is that of errors, which may be far faster than real work.
  const isFailing = successShare === MIN_SUCCESS_SHARE;
  const logMs = Math.log((meanMs + LATENCY_FLOOR_MS) / successShare ** (isFailing ? 4 : 2));
  // Reports come from other programs and may contain invalid numbers.
  if (!Number.isFinite(logMs)) return undefined;
  const ofErrors = isFailing ? 0 : (4 * (1 - successShare)) / successShare;
  return {
    logMs,
    variance:
      (CORRELATION * relativeVariance(toWholeBuckets(sum.latency).latency) + ofErrors) / ended,
    atMs,
  };
}

/** Returns the variance of a latency histogram divided by the square of its mean. */
function relativeVariance(counts: readonly number[]): number {
  let [count, sum, squares] = [0, 0, 0];
  for (const [i, inBucket] of counts.entries()) {
    const ms = LATENCY_BOUNDS_MS[Math.min(i, LATENCY_BOUNDS_MS.length - 1)] ?? 0;
    count += inBucket;
    sum += inBucket * ms;
    squares += inBucket * ms * ms;
  }
  return sum === 0 ? 0 : Math.max(0, (count * squares) / sum ** 2 - 1);
}
