import type { EndpointLoad } from "../../../balancing/core/endpoint-load.ts";
import type { AttemptStats } from "../../../proxy/telemetry/service-stats.ts";
import type { ServiceEntry } from "../../../proxy/upstream/service-table.ts";
import type { UpstreamService } from "../../../proxy/upstream/upstream-service.ts";
import { LATENCY_BOUNDS_MS, toWholeBuckets } from "../../../telemetry/core/latency-histogram.ts";
import type {
  AttemptCounters,
  EndpointCounters,
  TrafficCounters,
} from "../../../telemetry/core/tap/traffic-counters.ts";

/** Serves `/traffic[?service=NAMESPACE/NAME]`: the request counts and latencies of each endpoint. */
export function trafficPage(services: readonly ServiceEntry[], nowMs: number): TrafficCounters {
  return {
    atMs: nowMs,
    latencyBoundsMs: LATENCY_BOUNDS_MS,
    services: services.map(({ key, upstream }) => ({
      service: key,
      ...countersOf(upstream.stats),
      ejections: upstream.stats.ejections,
      endpoints: Array.from(upstream.loads, (load) => endpointCounters(load, upstream)),
    })),
  };
}

function endpointCounters(load: EndpointLoad, { stats }: UpstreamService): EndpointCounters {
  const { id, registrationId, weight } = load.endpoint;
  const ejected = load.ejection?.why ?? "";
  return { id, registrationId, weight, ejected, ...countersOf(stats.of(load)) };
}

function countersOf(stats: AttemptStats): AttemptCounters {
  const { inFlight, begun, succeeded, failed, latency } = stats;
  const { latency: latencyCounts, latencyLower: latencyLowerCounts } = toWholeBuckets(latency);
  const connections = stats.connections?.read();
  return { inFlight, begun, succeeded, failed, latencyCounts, latencyLowerCounts, connections };
}
