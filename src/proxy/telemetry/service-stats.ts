import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import { REQUEST_OUTCOMES, type RequestResult } from "../../shared/core/request-outcome.ts";
import { AttemptCounter } from "../../telemetry/core/attempt-counter.ts";
import type { CloseReason } from "../../telemetry/core/connection-counts.ts";
import type { MeteredConnection } from "../../telemetry/core/connection-meter.ts";
import { ConnectionTracker } from "../../telemetry/core/connection-tracker.ts";
import { RequestCounter } from "../../telemetry/core/request-counter.ts";
import { type ResultCount, withResults } from "../../telemetry/core/request-stats.ts";
import { RouteStats } from "./route-stats.ts";

export class AttemptStats extends AttemptCounter {
  /** Attempts begun. In flight is `begun - succeeded - failed - cancelled`. */
  begun = 0;
  /** Whether `takeActive` will return this endpoint. */
  isActive = false;
  /** Created on the first metered connection, because most services have none. */
  connections: ConnectionTracker | undefined;
  /** The results of the failed attempts that were retried since the last report. */
  retried: ResultCount[] | undefined;

  get inFlight(): number {
    return this.begun - this.ended;
  }

  begin(): void {
    this.begun += 1;
  }
}

/** This agent's counters for one service. They never decrease, even when endpoints are removed. */
export class ServiceStats extends AttemptStats {
  /** The number of attempts beyond each request's first. */
  retries = 0;
  retriesRefused = 0;
  unavailable = 0;
  /** How often an endpoint was ejected because connecting to it failed. */
  ejections = 0;
  readonly routes = new RouteStats();
  readonly requests = new RequestCounter();
  readonly #byEndpoint = new WeakMap<EndpointLoad, AttemptStats>();
  #active: EndpointLoad[] = [];

  /** Whether a request or a connection has ever been meant for the service. */
  get isUsed(): boolean {
    const { totals } = this.requests;
    return (
      this.begun + this.unavailable + this.ejections > 0 ||
      REQUEST_OUTCOMES.some((outcome) => totals[outcome] > 0)
    );
  }

  beginAt(load: EndpointLoad): void {
    const own = this.of(load);
    this.begin();
    own.begin();
    if (own.isActive) return;
    own.isActive = true;
    this.#active.push(load);
  }

  /** Returns the endpoints that have had attempts in flight since the last call, including removed ones. */
  takeActive(): EndpointLoad[] {
    const active = this.#active;
    for (const load of active) this.of(load).isActive = load.inFlight > 0;
    this.#active = active.filter(({ inFlight }) => inFlight > 0);
    return active;
  }

  /** Reclassifies the last 4xx attempt as a failure, because the mesh refused it. */
  refusedByMesh(load: EndpointLoad): void {
    for (const stats of [this, this.of(load)]) {
      stats.succeeded -= 1;
      stats.clientErrors -= 1;
      stats.failed += 1;
    }
  }

  /** Keeps the cause of a failed attempt, which the result of its request will not show. */
  retriedAfter(load: EndpointLoad, { outcome, cause }: RequestResult): void {
    const own = this.of(load);
    own.retried = withResults(own.retried, [{ outcome, cause, count: 1 }]);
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

  /** Returns one endpoint's counters, which are garbage-collected with `load`. */
  of(load: EndpointLoad): AttemptStats {
    const known = this.#byEndpoint.get(load);
    if (known !== undefined) return known;
    const stats = new AttemptStats();
    this.#byEndpoint.set(load, stats);
    return stats;
  }
}
