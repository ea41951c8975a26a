import type { AttemptOutcome } from "../../shared/core/attempt-outcome.ts";
import {
  addLatencies,
  bucketsSince,
  type LatencyHistogram,
  recordLatency,
} from "./latency-histogram.ts";

/** Completed attempts by outcome. The latencies exclude cancelled attempts. */
export interface AttemptCounts extends LatencyHistogram {
  readonly succeeded: number;
  /** The attempts in `succeeded` that received a 4xx status. */
  readonly clientErrors: number;
  readonly failed: number;
  readonly cancelled: number;
}

export class AttemptCounter implements AttemptCounts {
  succeeded = 0;
  clientErrors = 0;
  failed = 0;
  cancelled = 0;
  readonly latency: number[] = [];
  latencySumMs = 0;

  get ended(): number {
    return this.succeeded + this.failed + this.cancelled;
  }

  end(outcome: AttemptOutcome, latencyMs: number): void {
    if (outcome === "cancelled") {
      this.cancelled += 1;
      return;
    }
    if (outcome === "failure") this.failed += 1;
    else this.succeeded += 1;
    if (outcome === "client_error") this.clientErrors += 1;
    recordLatency(this, latencyMs);
  }

  add(counts: AttemptCounts): void {
    this.succeeded += counts.succeeded;
    this.clientErrors += counts.clientErrors;
    this.failed += counts.failed;
    this.cancelled += counts.cancelled;
    addLatencies(this, counts);
  }

  since(earlier: AttemptCounts): AttemptCounts {
    return {
      succeeded: this.succeeded - earlier.succeeded,
      clientErrors: this.clientErrors - earlier.clientErrors,
      failed: this.failed - earlier.failed,
      cancelled: this.cancelled - earlier.cancelled,
      latency: bucketsSince(this.latency, earlier.latency),
      latencySumMs: Math.max(0, this.latencySumMs - earlier.latencySumMs),
    };
  }
}
