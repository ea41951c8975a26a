import { MAX_OPERATION_LENGTH, OTHER } from "../../core/model/operation.ts";
import { LATENCY_BUCKETS } from "../../core/telemetry/latency-histogram.ts";
import type { RequestCount, ServiceTraffic } from "../../core/telemetry/traffic-report.ts";
import {
  type RequestCount as RequestMessage,
  type ServiceTraffic as ServiceMessage,
  TrafficReport,
} from "../../gen/weir/v1/traffic.ts";
import type { TrafficCodec } from "../../ports/traffic-codec.ts";
import { outcomeFromWire, outcomeToWire } from "./request-outcome.ts";

/** One message on the bus holds at most a megabyte, and an endpoint takes up to 200 bytes; a row of requests twice that. */
const MAX_ENDPOINTS_A_MESSAGE = 5_000;

const MAX_CAUSE_LENGTH = 80;
const MAX_ENDPOINT_LENGTH = 256;
const PRINTABLE = /^[ -~]*$/;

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
    requests: (traffic.requests ?? []).map((row) => ({
      ...row,
      outcome: outcomeToWire(row.outcome),
      latency: [...row.latency],
    })),
    countsRequests: traffic.requests !== undefined,
    hadInstances: traffic.hadInstances === true,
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
  const sent = services.map(serviceFromWire);
  return [...sent, ...served.map((one) => ({ ...serviceFromWire(one), isServed: true }))];
}

function serviceFromWire({ requests, countsRequests, ...rest }: ServiceMessage): ServiceTraffic {
  if (!countsRequests) return rest;
  return { ...rest, requests: requests.filter(({ count }) => count > 0).map(requestsFromWire) };
}

/** These names reach terminals and metrics, and agents choose them. */
function requestsFromWire(row: RequestMessage): RequestCount {
  const fits = (text: string, length: number) => text.length <= length && PRINTABLE.test(text);
  return {
    operation: fits(row.operation, MAX_OPERATION_LENGTH) ? row.operation : OTHER,
    endpoint: row.endpoint.length <= MAX_ENDPOINT_LENGTH ? row.endpoint : "",
    outcome: outcomeFromWire(row.outcome),
    cause: fits(row.cause, MAX_CAUSE_LENGTH) ? row.cause : "",
    count: row.count,
    latency: row.latency.slice(0, 2 * LATENCY_BUCKETS - 1),
    latencySumMs: row.latencySumMs >= 0 ? row.latencySumMs : 0,
  };
}

/** The sums that replicas tell each other. */
export const trafficCodec: TrafficCodec = {
  *encode(sums) {
    let services: ServiceTraffic[] = [];
    let endpointCount = 0;
    for (const sum of sums) {
      const { endpoints, callers = [], routes = [], requests = [] } = sum;
      const size = endpoints.length + callers.length + routes.length + 2 * requests.length;
      if (services.length > 0 && endpointCount + size > MAX_ENDPOINTS_A_MESSAGE) {
        yield TrafficReport.encode(trafficToWire(services)).finish();
        services = [];
        endpointCount = 0;
      }
      services.push(sum);
      endpointCount += size;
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
