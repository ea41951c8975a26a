import { AttemptCounter } from "./attempt-counter.ts";
import { BoundedTable, type OnRowDropped, type RowDropsOf } from "./bounded-table.ts";
import { addCallerCounts, type CallerSum, newCallerSum } from "./caller-stats-store.ts";
import { type ConnectionCounts, sumOfConnections } from "./connection-counts.ts";
import { isOutdated, spanningPeriod } from "./late-reports.ts";
import { RequestRows } from "./request-rows.ts";
import { type ResultCount, withResults } from "./request-stats.ts";
import {
  addRouteCounts,
  MAX_ROUTE_ROWS,
  newRouteSum,
  type RouteSum,
  routeRowKey,
} from "./route-stats-store.ts";
import {
  ALL_INSTANCES,
  type EndpointTraffic,
  type InboundTraffic,
  MAX_TRACKED_CALLERS,
  MAX_TRACKED_ENDPOINTS,
  type OutboundTraffic,
  type Period,
  type ServiceTraffic,
} from "./traffic-report.ts";

/** Sums the reports of many agents, so that later processing does not grow with the number of agents. */
export class TrafficTally {
  #services = new Map<string, ServiceSum>();
  readonly #dropsOf: RowDropsOf | undefined;

  constructor(dropsOf?: RowDropsOf) {
    this.#dropsOf = dropsOf;
  }

  /** @param keepsInstances if `false`, the rows of all instances are added to those of `ALL_INSTANCES` */
  add(traffic: ServiceTraffic, keepsInstances = true): void {
    const side = traffic.isServed
      ? "served"
      : `${traffic.isUnknown ? "unknown" : "from"} ${traffic.source} ${traffic.possibleSources ?? ""}`;
    const period = traffic.late ? `late ${isOutdated(traffic)}` : traffic.seconds;
    const key = `${period} ${side} ${traffic.namespace}/${traffic.service}`;
    const sum = this.#services.getOrInsertComputed(
      key,
      () => new ServiceSum(traffic, this.#dropsOf?.(`${traffic.namespace}/${traffic.service}`)),
    );
    sum.add(traffic, keepsInstances);
  }

  /** @returns the sums since the last call. */
  take(): ServiceTraffic[] {
    const sums = Array.from(this.#services.values(), (sum) => sum.report());
    this.#services = new Map();
    return sums;
  }
}

/** The sum of reports that have the same service, direction, source and duration, or are all late, or are all outdated. */
class ServiceSum {
  readonly #first: ServiceTraffic;
  readonly #requests = new RequestRows();
  readonly #endpoints: BoundedTable<EndpointSum>;
  readonly #outbound = { retries: 0, unavailable: 0, isEncrypted: true, hadInstances: false };
  readonly #routes: BoundedTable<RouteSum>;
  readonly #callers: BoundedTable<CallerSum>;
  #late: Period | undefined;

  constructor(first: ServiceTraffic, onDropped: OnRowDropped | undefined) {
    this.#endpoints = new BoundedTable(MAX_TRACKED_ENDPOINTS, "reject", onDropped);
    this.#routes = new BoundedTable(MAX_ROUTE_ROWS, "reject", onDropped);
    this.#callers = new BoundedTable(MAX_TRACKED_CALLERS, "reject", onDropped);
    this.#first = first;
  }

  add(traffic: ServiceTraffic, keepsInstances: boolean): void {
    if (traffic.late) this.#late = spanningPeriod(this.#late, traffic.late);
    for (const row of traffic.requests)
      this.#requests.add(row, keepsInstances ? row.endpoint : ALL_INSTANCES);
    for (const endpoint of traffic.endpoints) {
      const id = keepsInstances ? endpoint.id : ALL_INSTANCES;
      this.#endpoints.use(id, newEndpointSum)?.addEndpoint(endpoint);
    }
    if (traffic.isServed) this.#addInbound(traffic);
    else this.#addOutbound(traffic);
  }

  report(): ServiceTraffic {
    const first = this.#late ? { ...this.#first, late: this.#late } : this.#first;
    const rows = { endpoints: this.#endpoints.rows(), requests: this.#requests.all };
    return first.isServed
      ? { ...first, ...rows, callers: this.#callers.rows() }
      : { ...first, ...rows, ...this.#outbound, routes: this.#routes.rows() };
  }

  #addOutbound(traffic: OutboundTraffic): void {
    this.#outbound.retries += traffic.retries;
    this.#outbound.unavailable += traffic.unavailable;
    this.#outbound.isEncrypted &&= traffic.isEncrypted;
    this.#outbound.hadInstances ||= traffic.hadInstances;
    for (const route of traffic.routes) {
      const sum = this.#routes.use(routeRowKey(route), () => newRouteSum(route));
      if (sum !== undefined) addRouteCounts(sum, route);
    }
  }

  #addInbound({ callers }: InboundTraffic): void {
    for (const caller of callers) {
      const sum = this.#callers.use(`${caller.id} ${caller.address}`, () => newCallerSum(caller));
      if (sum !== undefined) addCallerCounts(sum, caller);
    }
  }
}

function newEndpointSum(id: string): EndpointSum {
  return new EndpointSum(id);
}

class EndpointSum extends AttemptCounter implements EndpointTraffic {
  readonly id: string;
  inFlight = 0;
  ejectedBy = 0;
  connections: ConnectionCounts | undefined;
  retried: ResultCount[] | undefined;

  constructor(id: string) {
    super();
    this.id = id;
  }

  addEndpoint(endpoint: EndpointTraffic): void {
    this.add(endpoint);
    this.inFlight += endpoint.inFlight;
    this.ejectedBy += endpoint.ejectedBy;
    this.connections = sumOfConnections(this.connections, endpoint.connections);
    this.retried = withResults(this.retried, endpoint.retried);
  }
}
