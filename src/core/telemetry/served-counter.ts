import type { AttemptOutcome } from "../model/attempt-outcome.ts";
import { LatencyHistogram } from "./latency-histogram.ts";
import { RequestCounter } from "./request-counter.ts";
import type { EndpointTraffic } from "./traffic-report.ts";

/** Counts the requests that one instance serves, for all of its callers. */
export class ServedCounter {
  /** Also those that the mesh refused. Their rows name no endpoint. */
  readonly requests = new RequestCounter();
  #inFlight = 0;
  #counts = newCounts();

  /** Exactly one `end` must follow. */
  begin(): void {
    this.#inFlight += 1;
  }

  end(outcome: AttemptOutcome, latencyMs: number): void {
    this.#inFlight -= 1;
    const counts = this.#counts;
    if (outcome === "cancelled") {
      counts.cancelled += 1;
      return;
    }
    if (outcome === "failure") counts.failed += 1;
    else counts.succeeded += 1;
    if (outcome === "client_error") counts.refused += 1;
    counts.latency.record(latencyMs);
  }

  /** @returns what ended since the last call; `undefined` when nothing did, and nothing is in flight */
  take(id: string): EndpointTraffic | undefined {
    const { latency, ...counts } = this.#counts;
    const inFlight = this.#inFlight;
    if (latency.count + counts.cancelled + inFlight === 0) return undefined;
    this.#counts = newCounts();
    const times = {
      latency: latency.counts,
      latencyLower: latency.lowerCounts,
      latencySumMs: latency.sumMs,
    };
    return { id, ...counts, ...times, inFlight, ejectedBy: 0 };
  }
}

function newCounts() {
  return { succeeded: 0, refused: 0, failed: 0, cancelled: 0, latency: new LatencyHistogram() };
}
