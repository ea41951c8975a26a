import { AttemptCounter } from "../../../src/telemetry/core/attempt-counter.ts";
import {
  type LatencyHistogram,
  type LatencySum,
  recordLatency,
} from "../../../src/telemetry/core/latency-histogram.ts";
import { requestsFromAttempts } from "../../../src/telemetry/core/request-rows.ts";
import {
  EMPTY_INBOUND,
  EMPTY_OUTBOUND,
  type EndpointTraffic,
  type OutboundTraffic,
  type ServiceTraffic,
} from "../../../src/telemetry/core/traffic-report.ts";

interface ReportParts extends Partial<Omit<OutboundTraffic, "endpoints" | "isServed">> {
  readonly endpoints?: readonly Partial<EndpointTraffic>[];
  readonly isServed?: boolean;
}

/** A report about `default/orders`. Unless `requests` is given, every attempt is one request. */
export function aTrafficReport({ isServed = false, ...parts }: ReportParts = {}): ServiceTraffic {
  const idle = { id: "a", ...new AttemptCounter(), inFlight: 0, ejectedBy: 0 };
  const endpoints = (parts.endpoints ?? []).map((endpoint) => ({ ...idle, ...endpoint }));
  const requests = parts.requests ?? requestsFromAttempts(endpoints, parts.unavailable);
  const empty = isServed ? EMPTY_INBOUND : EMPTY_OUTBOUND;
  return { ...empty, namespace: "default", service: "orders", ...parts, endpoints, requests };
}

/** A histogram of `count` equal latencies. */
export function equalLatencies(count: number, latencyMs: number): LatencyHistogram {
  const sum: LatencySum = { latency: [], latencySumMs: 0 };
  for (let i = 0; i < count; i++) recordLatency(sum, latencyMs);
  return sum;
}
