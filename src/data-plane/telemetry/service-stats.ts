import type { EndpointLoad } from "../../core/balancing/endpoint-load.ts";
import { AttemptCounter } from "../../core/telemetry/attempt-counter.ts";
import type { CloseReason } from "../../core/telemetry/connection-counts.ts";
import type { MeteredConnection } from "../../core/telemetry/connection-meter.ts";
import { ConnectionTracker } from "../../core/telemetry/connection-tracker.ts";
import { RequestCounter } from "../../core/telemetry/request-counter.ts";
import { RouteStats } from "./route-stats.ts";

/** What happened to the attempts that went to one endpoint, or to any of a service. */
export class AttemptStats extends AttemptCounter {
  /** Attempts begun. In flight is `begun - succeeded - failed - cancelled`. */
  begun = 0;
  /** It is created for the first connection, because most services have none. */
  connections: ConnectionTracker | undefined;

  get inFlight(): number {
    return this.begun - this.ended;
  }

  begin(): void {
    this.begun += 1;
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
      stats.clientErrors -= 1;
      stats.failed += 1;
    }
  }

  connectionOpened(load: EndpointLoad, connection: MeteredConnection): void {
    for (const stats of [this, this.of(load)]) {
      stats.connections ??= new ConnectionTracker();
      stats.connections.opened(connection);
    }
  }

  connectionClosed(load: EndpointLoad, connection: MeteredConnection, reason: CloseReason): void {
    for (const stats of [this, this.of(load)]) stats.connections?.closed(connection, reason);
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
