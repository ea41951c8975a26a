import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import type { LocalInstance } from "../../client/local-instance.ts";
import { splitServiceKey } from "../../shared/core/names.ts";
import { AttemptCounter } from "../../telemetry/core/attempt-counter.ts";
import { type ConnectionCounts, connectionsSince } from "../../telemetry/core/connection-counts.ts";
import { RequestRows } from "../../telemetry/core/request-rows.ts";
import type { InboundCounter } from "../../telemetry/core/served-counter.ts";
import {
  asPossibleSources,
  EMPTY_INBOUND,
  type EndpointTraffic,
  type PacketCounts,
  type ServiceTraffic,
} from "../../telemetry/core/traffic-report.ts";
import { PACKET_LOSS } from "../connections/packet-loss.ts";
import type { UpstreamService } from "../upstream/upstream-service.ts";
import type { AttemptStats, ServiceStats } from "./service-stats.ts";

interface ReportedServiceCounts {
  ended: number;
  retries: number;
  unavailable: number;
}

/** Reports traffic since the previous report as deltas of existing counters, so it adds no per-request cost. */
export class TrafficReporter {
  readonly #services = new WeakMap<UpstreamService, ReportedServiceCounts>();
  readonly #endpoints = new WeakMap<AttemptStats, AttemptCounter>();
  readonly #connections = new WeakMap<AttemptStats, ConnectionCounts>();

  /**
   * @param sources the services on whose behalf the requests may have been sent
   * @returns the traffic of services with new or in-flight requests
   */
  take(services: Iterable<UpstreamService>, sources: readonly string[]): ServiceTraffic[] {
    const report: ServiceTraffic[] = [];
    for (const service of services) {
      const traffic = this.#of(service, sources);
      if (traffic !== undefined) report.push(traffic);
    }
    return report;
  }

  #of(service: UpstreamService, sources: readonly string[]): ServiceTraffic | undefined {
    const { stats, key } = service;
    const former = this.#services.get(service) ?? NOTHING;
    const { retries, unavailable, ended } = stats;
    const routes = service.rules && [...stats.routes.all()].flatMap((one) => one.takeNew() ?? []);
    const isIdle =
      ended === former.ended && stats.inFlight === 0 && unavailable === former.unavailable;
    const requests = stats.requests.take();
    if (isIdle && !routes?.length && requests.length === 0) return undefined;
    const loads = new Set([...stats.takeActive(), ...service.health.doubted]);
    this.#services.set(service, { ended, retries, unavailable });
    return {
      ...splitServiceKey(key),
      isServed: false,
      seconds: 1,
      source: soleSource(sources),
      possibleSources: asPossibleSources(sources),
      endpoints: this.#endpointsOf(loads, stats),
      packets: takePackets(loads),
      requests,
      hadInstances: stats.begun > 0,
      routes: routes ?? [],
      retries: retries - former.retries,
      unavailable: unavailable - former.unavailable,
      isEncrypted: isEncrypted(service),
    };
  }

  #endpointsOf(loads: ReadonlySet<EndpointLoad>, stats: ServiceStats): EndpointTraffic[] {
    return [...loads].flatMap((load) => this.#endpoint(load, stats.of(load)) ?? []);
  }

  #endpoint(load: EndpointLoad, stats: AttemptStats): EndpointTraffic | undefined {
    const reported = this.#endpoints.getOrInsertComputed(stats, () => new AttemptCounter());
    const isSilent = stats.ended === reported.ended;
    if (isSilent && load.inFlight === 0 && load.ejection === undefined) return undefined;
    const counts = stats.since(reported);
    reported.add(counts);
    const reading = stats.connections?.read();
    const connections = connectionsSince(reading, this.#connections.get(stats));
    if (reading !== undefined) this.#connections.set(stats, reading);
    const { retried } = stats;
    stats.retried = undefined;
    return {
      id: load.endpoint.id,
      ...counts,
      connections,
      retried,
      inFlight: load.inFlight,
      ejectedBy: load.ejection === undefined ? 0 : 1,
    };
  }
}

/** Returns the calling service if only one is possible, otherwise `""`. */
export function soleSource(sources: readonly string[]): string {
  return (sources.length === 1 && sources[0]) || "";
}

/** Returns the traffic that a local instance served since the last call, as zero or one report. */
export function takeServedTraffic(
  { instance }: LocalInstance,
  counter: InboundCounter,
): ServiceTraffic[] {
  const { namespace, service, id } = instance;
  const served = counter.take(id);
  const requests = counter.requests.take().map((row) => ({ ...row, endpoint: id }));
  if (served === undefined && requests.length === 0) return [];
  return [{ ...EMPTY_INBOUND, namespace, service, endpoints: served ? [served] : [], requests }];
}

/** Merges the request counts of all operations, for use when the `operations` setting is off. */
export function withoutOperations(traffic: ServiceTraffic): ServiceTraffic {
  const rows = new RequestRows();
  for (const row of traffic.requests) rows.add({ ...row, operation: "" });
  return { ...traffic, requests: rows.all };
}

function takePackets(loads: ReadonlySet<EndpointLoad>): PacketCounts[] {
  const nowMs = performance.now();
  return [...loads].flatMap(
    ({ endpoint }) => PACKET_LOSS.take(endpoint.address.value, nowMs) ?? [],
  );
}

function isEncrypted({ candidates, transport }: UpstreamService): boolean {
  return candidates.length > 0 && candidates.every(({ endpoint }) => transport.tlsOf(endpoint));
}

const NOTHING: ReportedServiceCounts = { ended: 0, retries: 0, unavailable: 0 };
