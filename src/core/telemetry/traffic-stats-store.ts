import { type ServiceKey, serviceKey } from "../model/names.ts";
import { RecentTraffic, type TrafficStats } from "./recent-traffic.ts";
import { countsOfRequests, requestsOf } from "./request-rows.ts";
import type { ServiceTraffic } from "./traffic-report.ts";
import { type TrafficPoint, TrafficSeries } from "./traffic-series.ts";
import { TrafficSum } from "./traffic-sum.ts";

/** The last two minutes in seconds, and the last hour in steps of ten. */
const FINE = { stepMs: 1_000, length: 120 };
const COARSE = { stepMs: 10_000, length: 361 };

/** What was silent for longer than the history reaches is forgotten. */
const FORGET_AFTER_MS = COARSE.stepMs * COARSE.length;

/** A client or an endpoint that has left is of no use in a table about now. */
const FORGET_PART_AFTER_MS = 60_000;

/** One service as its clients see it. */
export interface ServiceTrafficStats extends TrafficStats {
  readonly key: ServiceKey;
}

export interface CallerStats extends TrafficStats {
  /** `NAMESPACE/SERVICE`; `""` for agents that serve none, or several. */
  readonly source: string;
}

export interface EndpointStats extends TrafficStats {
  readonly id: string;
}

interface Entry {
  readonly recent: RecentTraffic;
  readonly fine: TrafficSeries;
  readonly coarse: TrafficSeries;
  readonly endpoints: Map<string, RecentTraffic>;
  readonly callers: Map<string, RecentTraffic>;
  /** The callers whose last report says that they use TLS. */
  readonly encrypted: WeakSet<RecentTraffic>;
}

/** The attempts at all services now, and their requests during the last hour: about 10 kB each, and 1 kB for each endpoint and caller. */
export class TrafficStatsStore {
  readonly #services = new Map<ServiceKey, Entry>();

  /** @param nowMs never less than before */
  record(traffic: ServiceTraffic, nowMs: number): void {
    const entry = this.#entryOf(serviceKey(traffic.namespace, traffic.service), nowMs);
    const sum = new TrafficSum();
    let inFlight = 0;
    for (const endpoint of traffic.endpoints) {
      sum.add(endpoint);
      inFlight += endpoint.inFlight;
      partOf(entry.endpoints, endpoint.id, nowMs).add(endpoint, endpoint, nowMs);
    }
    // No endpoint took these, and their clients saw a failure.
    sum.failed += traffic.unavailable;
    const gauges = { inFlight, ejectedBy: 0, retries: traffic.retries };
    entry.recent.add(sum, gauges, nowMs);
    const caller = partOf(entry.callers, traffic.source, nowMs);
    caller.add(sum, gauges, nowMs);
    if (traffic.isEncrypted) entry.encrypted.add(caller);
    else entry.encrypted.delete(caller);
    const requests = countsOfRequests(requestsOf(traffic));
    entry.fine.add(requests, nowMs);
    entry.coarse.add(requests, nowMs);
  }

  /** Every service with traffic during the last hour. */
  services(nowMs: number): ServiceTrafficStats[] {
    return Array.from(this.#services, ([key, { recent }]) => ({ key, ...recent.stats(nowMs) }));
  }

  /** @returns `undefined` without traffic during the last hour. */
  statsOf(key: ServiceKey, nowMs: number): TrafficStats | undefined {
    return this.#services.get(key)?.recent.stats(nowMs);
  }

  endpointsOf(key: ServiceKey, nowMs: number): EndpointStats[] {
    const parts = this.#services.get(key)?.endpoints ?? [];
    return Array.from(parts, ([id, recent]) => ({ id, ...recent.stats(nowMs) }));
  }

  callersOf(key: ServiceKey, nowMs: number): CallerStats[] {
    const parts = this.#services.get(key)?.callers ?? [];
    return Array.from(parts, ([source, recent]) => ({ source, ...recent.stats(nowMs) }));
  }

  /** Whether a caller reaches all endpoints of the service by TLS. */
  isEncrypted(key: ServiceKey, source: string): boolean {
    const entry = this.#services.get(key);
    const caller = entry?.callers.get(source);
    return caller !== undefined && entry?.encrypted.has(caller) === true;
  }

  /** @param steps `fine`: two minutes in seconds; `coarse`: an hour in steps of ten. @returns the oldest first. */
  history(key: ServiceKey, steps: "fine" | "coarse", nowMs: number): TrafficPoint[] {
    return this.#services.get(key)?.[steps].points(nowMs) ?? [];
  }

  /** Drops what nothing was heard of for long, and services that are gone. Call it about once a minute. */
  forgetSilent(nowMs: number, exists: (key: ServiceKey) => boolean = () => true): void {
    for (const [key, { recent, endpoints, callers }] of this.#services) {
      if (nowMs - recent.heardAtMs > FORGET_AFTER_MS || !exists(key)) this.#services.delete(key);
      forgetParts(endpoints, nowMs);
      forgetParts(callers, nowMs);
    }
  }

  #entryOf(key: ServiceKey, nowMs: number): Entry {
    const known = this.#services.get(key);
    if (known !== undefined) return known;
    const entry = {
      recent: new RecentTraffic(nowMs),
      fine: new TrafficSeries(FINE.stepMs, FINE.length),
      coarse: new TrafficSeries(COARSE.stepMs, COARSE.length),
      endpoints: new Map(),
      callers: new Map(),
      encrypted: new WeakSet(),
    };
    this.#services.set(key, entry);
    return entry;
  }
}

function partOf(parts: Map<string, RecentTraffic>, name: string, nowMs: number): RecentTraffic {
  const known = parts.get(name);
  if (known !== undefined) return known;
  const part = new RecentTraffic(nowMs);
  parts.set(name, part);
  return part;
}

function forgetParts(parts: Map<string, RecentTraffic>, nowMs: number): void {
  for (const [name, { heardAtMs }] of parts) {
    if (nowMs - heardAtMs > FORGET_PART_AFTER_MS) parts.delete(name);
  }
}
