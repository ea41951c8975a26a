import type { EndpointLoad } from "../../core/balancing/endpoint-load.ts";
import type { AttemptOutcome } from "../../core/model/attempt-outcome.ts";
import { LatencyHistogram } from "../../core/telemetry/latency-histogram.ts";
import { RequestCounter } from "../../core/telemetry/request-counter.ts";
import { RouteStats } from "./route-stats.ts";

/** What happened to the attempts that went to one endpoint, or to any of a service. */
export class AttemptStats {
  /** Attempts begun. In flight is `begun - succeeded - failed - cancelled`. */
  begun = 0;
  succeeded = 0;
  /** Of those that succeeded, the ones with a 4xx status. */
  refused = 0;
  failed = 0;
  cancelled = 0;
  /** Of ended attempts that were not cancelled. */
  readonly latency = new LatencyHistogram();

  get inFlight(): number {
    return this.begun - this.succeeded - this.failed - this.cancelled;
  }

  begin(): void {
    this.begun += 1;
  }

  end(outcome: AttemptOutcome, latencyMs: number): void {
    if (outcome === "cancelled") {
      this.cancelled += 1;
      return;
    }
    if (outcome === "failure") this.failed += 1;
    else this.succeeded += 1;
    if (outcome === "client_error") this.refused += 1;
    this.latency.record(latencyMs);
  }
}

/** Counters of a service as this agent sees it. They only grow, also when endpoints leave. */
export class ServiceStats extends AttemptStats {
  /** Counted by the request path: attempts beyond a request's first. */
  retries = 0;
  /** Counted by the request path: retries that the budget refused. */
  retriesRefused = 0;
  /** Counted by the request path: requests that found no endpoint. */
  unavailable = 0;
  /** How often an endpoint was ejected because connecting to it failed. */
  ejections = 0;
  readonly routes = new RouteStats();
  readonly requests = new RequestCounter();
  readonly #byEndpoint = new WeakMap<EndpointLoad, AttemptStats>();

  /** The attempt that just ended with a 4xx status was refused by the mesh, and so is no success. */
  refusedByMesh(load: EndpointLoad): void {
    for (const stats of [this, this.of(load)]) {
      stats.succeeded -= 1;
      stats.refused -= 1;
      stats.failed += 1;
    }
  }

  /** Attempts to one endpoint; forgotten with its load. */
  of(load: EndpointLoad): AttemptStats {
    const known = this.#byEndpoint.get(load);
    if (known !== undefined) return known;
    const stats = new AttemptStats();
    this.#byEndpoint.set(load, stats);
    return stats;
  }
}
