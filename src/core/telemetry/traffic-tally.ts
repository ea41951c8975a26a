import { sumOfCallers } from "./caller-stats-store.ts";
import { RequestRows, requestsOf } from "./request-rows.ts";
import { addCounts, RouteSums } from "./route-stats-store.ts";
import type {
  CallerTraffic,
  EndpointTraffic,
  RequestCount,
  RouteTraffic,
  ServiceTraffic,
} from "./traffic-report.ts";
import { TrafficSum } from "./traffic-sum.ts";

/** Endpoints of a service that one sum names. No service is larger in practice. */
const MAX_ENDPOINTS = 10_000;

/** Callers and open ports of a service that one sum names, and the length of each name: agents choose them. */
const MAX_NAMES = 1_000;
const MAX_NAME_LENGTH = 512;

/** Adds the reports of many agents up, so that later work does not grow with their number. */
export class TrafficTally {
  #services = new Map<string, ServiceSum>();

  add(traffic: ServiceTraffic): void {
    const side = traffic.isServed ? "served" : `from ${traffic.source}`;
    const key = `${side} ${traffic.namespace}/${traffic.service}`;
    let sum = this.#services.get(key);
    if (sum === undefined) {
      sum = new ServiceSum(traffic);
      this.#services.set(key, sum);
    }
    sum.add(traffic);
    sum.addSecurity(traffic);
  }

  /** @returns the sums since the last call. */
  take(): ServiceTraffic[] {
    const sums = [...this.#services.values()];
    this.#services = new Map();
    return sums;
  }
}

class ServiceSum implements ServiceTraffic {
  readonly namespace: string;
  readonly service: string;
  readonly source: string;
  readonly isServed: boolean;
  retries = 0;
  unavailable = 0;
  isEncrypted = true;
  hadInstances = false;
  readonly #requests = new RequestRows();
  readonly #callers = new Map<string, CallerTraffic>();
  readonly #openPorts = new Set<string>();
  readonly #endpoints = new Map<string, EndpointSum>();
  readonly #routes = new RouteSums();

  constructor({ namespace, service, source, isServed = false }: ServiceTraffic) {
    this.isServed = isServed;
    this.namespace = namespace;
    this.service = service;
    this.source = source;
  }

  get endpoints(): readonly EndpointTraffic[] {
    return [...this.#endpoints.values()];
  }

  get routes(): readonly RouteTraffic[] {
    return [...this.#routes.byName.values()];
  }

  get requests(): readonly RequestCount[] {
    return this.#requests.all;
  }

  add(traffic: ServiceTraffic): void {
    const { endpoints, retries, unavailable, routes = [], hadInstances = false } = traffic;
    this.hadInstances ||= hadInstances;
    for (const row of requestsOf(traffic)) this.#requests.add(row);
    for (const route of routes)
      addCounts(
        this.#routes.of(route, (empty) => empty),
        route,
      );
    this.retries += retries;
    this.unavailable += unavailable;
    for (const endpoint of endpoints) this.#sumOf(endpoint.id)?.addEndpoint(endpoint);
  }

  get callers(): readonly CallerTraffic[] {
    return [...this.#callers.values()];
  }

  get openPorts(): readonly string[] {
    return [...this.#openPorts];
  }

  addSecurity({ callers = [], openPorts = [], isEncrypted = false }: ServiceTraffic): void {
    this.isEncrypted &&= isEncrypted;
    for (const port of openPorts)
      if (port.length <= MAX_NAME_LENGTH && this.#openPorts.size < MAX_NAMES)
        this.#openPorts.add(port);
    for (const caller of callers) {
      const name = `${caller.id} ${caller.address}`;
      const former = this.#callers.get(name);
      const hasRoom = name.length <= MAX_NAME_LENGTH && this.#callers.size < MAX_NAMES;
      if (former !== undefined || hasRoom) this.#callers.set(name, sumOfCallers(former, caller));
    }
  }

  #sumOf(id: string): EndpointSum | undefined {
    const known = this.#endpoints.get(id);
    if (known !== undefined || this.#endpoints.size >= MAX_ENDPOINTS) return known;
    const sum = new EndpointSum(id);
    this.#endpoints.set(id, sum);
    return sum;
  }
}

class EndpointSum extends TrafficSum implements EndpointTraffic {
  readonly id: string;
  inFlight = 0;
  ejectedBy = 0;

  constructor(id: string) {
    super();
    this.id = id;
  }

  addEndpoint(endpoint: EndpointTraffic): void {
    this.add(endpoint);
    this.inFlight += endpoint.inFlight;
    this.ejectedBy += endpoint.ejectedBy;
  }
}
