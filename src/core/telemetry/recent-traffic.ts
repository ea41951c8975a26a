import type { TrafficCounts } from "./traffic-report.ts";
import { TrafficSum } from "./traffic-sum.ts";

/** Figures are about the last one to two of these. */
const WINDOW_MS = 10_000;

/** What clients see of a service or an endpoint now. */
export interface TrafficStats {
  readonly perSecond: number;
  /** 0 to 1; 0 without requests. */
  readonly failedShare: number;
  /** The same for responses with a 4xx status, which are no failures of the service. */
  readonly refusedShare: number;
  /** In milliseconds, within 10 %; `undefined` without requests. */
  readonly p50Ms: number | undefined;
  readonly p95Ms: number | undefined;
  readonly p99Ms: number | undefined;
  /** Requests in flight, as a mean. */
  readonly inFlight: number;
  /** How many agents leave it out, as a mean. */
  readonly ejectedBy: number;
  /** Attempts beyond the first of a request; 0 for an endpoint, which cannot tell them. */
  readonly retriesPerSecond: number;
}

/** What agents say once a second. */
interface Gauges {
  readonly inFlight: number;
  readonly ejectedBy: number;
  readonly retries?: number;
}

interface Window {
  readonly sinceMs: number;
  readonly sum: TrafficSum;
  inFlight: number;
  ejectedBy: number;
  retries: number;
}

/** Sums of the last seconds, in two windows: when the newer one is full, the older one is dropped. */
export class RecentTraffic {
  heardAtMs: number;
  #former: Window;
  #present: Window;

  constructor(nowMs: number) {
    this.heardAtMs = nowMs;
    this.#former = newWindow(nowMs);
    this.#present = newWindow(nowMs);
  }

  add(counts: TrafficCounts, { inFlight, ejectedBy, retries = 0 }: Gauges, nowMs: number): void {
    this.#moveTo(nowMs);
    this.heardAtMs = nowMs;
    this.#present.sum.add(counts);
    this.#present.inFlight += inFlight;
    this.#present.ejectedBy += ejectedBy;
    this.#present.retries += retries;
  }

  stats(nowMs: number): TrafficStats {
    this.#moveTo(nowMs);
    const [former, present] = [this.#former, this.#present];
    const seconds = Math.max(1, (nowMs - former.sinceMs) / 1_000);
    const sum = new TrafficSum();
    sum.add(former.sum);
    sum.add(present.sum);
    return {
      perSecond: sum.ended / seconds,
      failedShare: sum.ended === 0 ? 0 : sum.failed / sum.ended,
      refusedShare: sum.ended === 0 ? 0 : sum.refused / sum.ended,
      p50Ms: sum.quantileMs(0.5),
      p95Ms: sum.quantileMs(0.95),
      p99Ms: sum.quantileMs(0.99),
      inFlight: (former.inFlight + present.inFlight) / seconds,
      ejectedBy: (former.ejectedBy + present.ejectedBy) / seconds,
      retriesPerSecond: (former.retries + present.retries) / seconds,
    };
  }

  #moveTo(nowMs: number): void {
    const ageMs = nowMs - this.#present.sinceMs;
    if (ageMs < WINDOW_MS) return;
    this.#former = ageMs < 2 * WINDOW_MS ? this.#present : newWindow(nowMs - WINDOW_MS);
    this.#present = newWindow(nowMs);
  }
}

function newWindow(sinceMs: number): Window {
  return { sinceMs, sum: new TrafficSum(), inFlight: 0, ejectedBy: 0, retries: 0 };
}
