import type { AttemptOutcome } from "../../shared/core/attempt-outcome.ts";
import { AttemptCounter } from "./attempt-counter.ts";
import { type ConnectionCounts, connectionsSince } from "./connection-counts.ts";
import { ConnectionTracker } from "./connection-tracker.ts";
import { RequestCounter } from "./request-counter.ts";
import type { EndpointTraffic } from "./traffic-report.ts";

export class InboundCounter {
  /** Includes requests that the mesh rejected. The rows have no endpoint. */
  readonly requests = new RequestCounter();
  readonly connections = new ConnectionTracker();
  #reportedConnections: ConnectionCounts | undefined;
  #inFlight = 0;
  #counts = new AttemptCounter();

  /** Counts the start of a request. Exactly one call of `end` must follow. */
  begin(): void {
    this.#inFlight += 1;
  }

  end(outcome: AttemptOutcome, latencyMs: number): void {
    this.#inFlight -= 1;
    this.#counts.end(outcome, latencyMs);
  }

  /** @returns the traffic since the last call; `undefined` if no request ended and none is in flight */
  take(id: string): EndpointTraffic | undefined {
    const counts = this.#counts;
    const inFlight = this.#inFlight;
    if (counts.ended + inFlight === 0) return undefined;
    this.#counts = new AttemptCounter();
    const reading = this.connections.read();
    const connections = connectionsSince(reading, this.#reportedConnections);
    this.#reportedConnections = reading;
    return { id, ...counts, inFlight, ejectedBy: 0, connections };
  }
}
