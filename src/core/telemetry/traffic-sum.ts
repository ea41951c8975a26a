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
  latencySumMs = 0;

  get ended(): number {
    return this.succeeded + this.failed + this.cancelled;
  }

  add({ succeeded, refused = 0, failed, cancelled, latency, latencySumMs }: TrafficCounts): void {
    this.refused += refused;
    this.succeeded += succeeded;
    this.failed += failed;
    this.cancelled += cancelled;
    this.latencySumMs += latencySumMs;
    const count = Math.min(latency.length, LATENCY_BUCKETS);
    for (let i = 0; i < count; i++) this.latency[i] = (this.latency[i] ?? 0) + (latency[i] ?? 0);
  }

  clear(): void {
    this.succeeded = 0;
    this.refused = 0;
    this.failed = 0;
    this.cancelled = 0;
    this.latencySumMs = 0;
    this.latency.fill(0);
  }

  /** See `quantileOf`. */
  quantileMs(q: number): number | undefined {
    return quantileOf(this.latency, q);
  }
}
