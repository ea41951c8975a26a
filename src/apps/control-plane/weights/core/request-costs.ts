import { AttemptCounter } from "../../../../core/telemetry/attempt-counter.ts";
import { bucketsOf, LATENCY_BOUNDS_MS } from "../../../../core/telemetry/latency-histogram.ts";
import type { ServiceTraffic } from "../../../../core/telemetry/traffic-report.ts";

/** Older figures say nothing about an instance. */
export const STALE_AFTER_MS = 30_000;

/** A measurement lasts until it has this many requests. */
export const MIN_REQUESTS = 10;

/** Added to every latency: differences below it are those of networks and schedulers. */
const LATENCY_FLOOR_MS = 1;

/** Requests that wait in one queue are not independent samples. */
const CORRELATION = 4;

/** An instance that fails everything still has a finite cost. */
const MIN_SUCCESS_SHARE = 0.01;

/** How long an instance is busy for one successful request: its mean requests in flight, divided by its rate. */
export interface Cost {
  /** Natural logarithm of milliseconds. */
  readonly logMs: number;
  /** Of `logMs`, as an estimate. */
  readonly variance: number;
  readonly atMs: number;
}

interface Meter {
  sum: AttemptCounter;
  sinceMs: number;
  cost: Cost | undefined;
}

/** Measures the instances of one service, by their own figures and by those of their callers. */
export class RequestCosts {
  readonly #served = new Map<string, Meter>();
  readonly #sent = new Map<string, Meter>();

  get isEmpty(): boolean {
    return this.#served.size + this.#sent.size === 0;
  }

  add({ endpoints, isServed }: ServiceTraffic, nowMs: number): void {
    const meters = isServed ? this.#served : this.#sent;
    for (const endpoint of endpoints) {
      const meter = meters.get(endpoint.id) ?? {
        sum: new AttemptCounter(),
        sinceMs: nowMs,
        cost: undefined,
      };
      meters.set(endpoint.id, meter);
      meter.sum.add(endpoint);
    }
  }

  /** The figures of a process say nothing about the next one. */
  forget(id: string): void {
    this.#served.delete(id);
    this.#sent.delete(id);
  }

  /** Ends a round. Callers' times include the network, so all costs are of one side: the one that knows more instances. */
  measure(nowMs: number): ReadonlyMap<string, Cost> {
    const [served, sent] = [costsOf(this.#served, nowMs), costsOf(this.#sent, nowMs)];
    return served.size >= sent.size ? served : sent;
  }
}

function costsOf(meters: Map<string, Meter>, nowMs: number): Map<string, Cost> {
  const costs = new Map<string, Cost>();
  for (const [id, meter] of meters) {
    if (meter.sum.ended >= MIN_REQUESTS) {
      meter.cost = costOf(meter.sum, nowMs);
      meter.sum = new AttemptCounter();
      meter.sinceMs = nowMs;
    }
    if (nowMs - meter.sinceMs > STALE_AFTER_MS) meters.delete(id);
    else if (meter.cost !== undefined) costs.set(id, meter.cost);
  }
  return costs;
}

/** Errors are never rewarded: a quick one lowers the mean latency by at most the share of successes, which counts twice. */
function costOf(sum: AttemptCounter, atMs: number): Cost | undefined {
  const { succeeded, clientErrors, failed, ended, latencySumMs } = sum;
  const meanMs = latencySumMs / Math.max(1, succeeded + failed);
  const successShare = Math.max(MIN_SUCCESS_SHARE, Math.max(0, succeeded - clientErrors) / ended);
  // Without one success, the latency is that of errors, and may be far below that of real work.
  const isFailing = successShare === MIN_SUCCESS_SHARE;
  const logMs = Math.log((meanMs + LATENCY_FLOOR_MS) / successShare ** (isFailing ? 4 : 2));
  // Figures come from other programs.
  if (!Number.isFinite(logMs)) return undefined;
  const ofErrors = isFailing ? 0 : (4 * (1 - successShare)) / successShare;
  return {
    logMs,
    variance: (CORRELATION * relativeVariance(bucketsOf(sum.latency).latency) + ofErrors) / ended,
    atMs,
  };
}

/** Of single latencies: their variance divided by the square of their mean. */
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
