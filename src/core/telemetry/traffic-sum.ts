import { LATENCY_BUCKETS, quantileOf } from "./latency-histogram.ts";
import type { TrafficCounts } from "./traffic-report.ts";

/** Adds up what several agents counted. */
export class TrafficSum implements TrafficCounts {
  succeeded = 0;
  refused = 0;
  failed = 0;
  cancelled = 0;
  /** Not 32 bits: a busy mesh sends more requests than that between two starts. */
  readonly latency = new Float64Array(LATENCY_BUCKETS);
  readonly latencyLower = new Float64Array(LATENCY_BUCKETS);
  latencySumMs = 0;

  get ended(): number {
    return this.succeeded + this.failed + this.cancelled;
  }

  add(counts: TrafficCounts): void {
    const {
      succeeded,
      refused = 0,
      failed,
      cancelled,
      latency,
      latencyLower,
      latencySumMs,
    } = counts;
    this.refused += refused;
    this.succeeded += succeeded;
    this.failed += failed;
    this.cancelled += cancelled;
    this.latencySumMs += latencySumMs;
    addTo(this.latency, latency);
    if (latencyLower !== undefined) addTo(this.latencyLower, latencyLower);
  }

  clear(): void {
    this.succeeded = 0;
    this.refused = 0;
    this.failed = 0;
    this.cancelled = 0;
    this.latencySumMs = 0;
    this.latency.fill(0);
    this.latencyLower.fill(0);
  }

  /** See `quantileOf`. */
  quantileMs(q: number): number | undefined {
    return quantileOf(this.latency, this.latencyLower, q);
  }
}

function addTo(sums: Float64Array, counts: ArrayLike<number>): void {
  const length = Math.min(counts.length, sums.length);
  for (let i = 0; i < length; i++) sums[i] = (sums[i] ?? 0) + (counts[i] ?? 0);
}
