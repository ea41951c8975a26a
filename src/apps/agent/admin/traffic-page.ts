import type { EndpointLoad } from "../../../balancing/core/endpoint-load.ts";
import type { AttemptStats } from "../../../proxy/telemetry/service-stats.ts";
import type { ServiceEntry } from "../../../proxy/upstream/service-table.ts";
import type { UpstreamService } from "../../../proxy/upstream/upstream-service.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { EventLoopPacer } from "../../../shared/timing/in-slices.ts";
import { LATENCY_BOUNDS_MS, toWholeBuckets } from "../../../telemetry/core/latency-histogram.ts";
import type {
  AttemptCounters,
  EndpointCounters,
  ServiceCounters,
  TrafficCounters,
} from "../../../telemetry/core/tap/traffic-counters.ts";

/** Serves `/traffic[?service=NAMESPACE/NAME]`: the request counts and latencies of each endpoint. */
export async function trafficPage(
  services: readonly ServiceEntry[],
  clock: Pick<Clock, "nowMs">,
): Promise<TrafficCounters> {
  const read = ({ key, upstream }: ServiceEntry): ServiceCounters => ({
    service: key,
    atMs: clock.nowMs(),
    ...countersOf(upstream.stats),
    ejections: upstream.stats.ejections,
    endpoints: Array.from(upstream.loads, (load) => endpointCounters(load, upstream)),
  });
  return {
    atMs: clock.nowMs(),
    latencyBoundsMs: LATENCY_BOUNDS_MS,
    services: await new EventLoopPacer().map(services, read, (_, row) => costOfRows(row)),
  };
}

/** The cost of handling a service with its endpoints, relative to a typical item of `EventLoopPacer`. */
export function costOfRows({ endpoints }: { readonly endpoints: readonly unknown[] }): number {
  return (1 + endpoints.length) / 2;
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
