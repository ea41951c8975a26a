import type { ServiceTraffic } from "../../core/telemetry/traffic-report.ts";
import { type ServiceTraffic as ServiceMessage, TrafficReport } from "../../gen/weir/v1/traffic.ts";
import type { TrafficCodec } from "../../ports/traffic-codec.ts";

/** One message on the bus holds at most a megabyte, and an endpoint takes up to 200 bytes. */
const MAX_ENDPOINTS_A_MESSAGE = 5_000;

/** What instances served has a field of its own: older replicas would count it a second time. */
export function trafficToWire(all: readonly ServiceTraffic[]): TrafficReport {
  return {
    services: all.filter(({ isServed }) => !isServed).map(serviceToWire),
    served: all.filter(({ isServed }) => isServed).map(serviceToWire),
  };
}

function serviceToWire(traffic: ServiceTraffic): ServiceMessage {
  return {
    ...traffic,
    routes: [...(traffic.routes ?? [])],
    callers: [...(traffic.callers ?? [])],
    openPorts: [...(traffic.openPorts ?? [])],
    isEncrypted: traffic.isEncrypted === true,
    endpoints: traffic.endpoints.map((endpoint) => ({
      ...endpoint,
      refused: endpoint.refused ?? 0,
      latency: withoutEmptyEnd(endpoint.latency),
      latencyLower: withoutEmptyEnd(endpoint.latencyLower ?? []),
    })),
  };
}

export function trafficFromWire({ services, served }: TrafficReport): ServiceTraffic[] {
  return [...services, ...served.map((one) => ({ ...one, isServed: true }))];
}

/** The sums that replicas tell each other. */
export const trafficCodec: TrafficCodec = {
  *encode(sums) {
    let services: ServiceTraffic[] = [];
    let endpointCount = 0;
    for (const sum of sums) {
      services.push(sum);
      endpointCount +=
        sum.endpoints.length + (sum.callers?.length ?? 0) + (sum.routes?.length ?? 0);
      if (endpointCount < MAX_ENDPOINTS_A_MESSAGE) continue;
      yield TrafficReport.encode(trafficToWire(services)).finish();
      services = [];
      endpointCount = 0;
    }
    if (services.length > 0) yield TrafficReport.encode(trafficToWire(services)).finish();
  },
  decode(bytes) {
    try {
      return trafficFromWire(TrafficReport.decode(bytes));
    } catch {
      return [];
    }
  },
};

function withoutEmptyEnd(counts: ArrayLike<number>): number[] {
  let length = counts.length;
  while (length > 0 && counts[length - 1] === 0) length--;
  return Array.from({ length }, (_, i) => counts[i] ?? 0);
}
