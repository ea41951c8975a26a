import { AttemptCounter } from "../../../src/telemetry/core/attempt-counter.ts";
import {
  type Latencies,
  type LatencySum,
  recordLatency,
} from "../../../src/telemetry/core/latency-histogram.ts";
import { requestsOfAttempts } from "../../../src/telemetry/core/request-rows.ts";
import {
  type EndpointTraffic,
  type OutboundTraffic,
  SENT_NOTHING,
  SERVED_NOTHING,
  type ServiceTraffic,
} from "../../../src/telemetry/core/traffic-report.ts";

interface ReportParts extends Partial<Omit<OutboundTraffic, "endpoints" | "isServed">> {
  readonly endpoints?: readonly Partial<EndpointTraffic>[];
  readonly isServed?: boolean;
}

/** A report about `default/orders`. Unless `requests` is given, every attempt is one request. */
export function aReport({ isServed = false, ...parts }: ReportParts = {}): ServiceTraffic {
  const idle = { id: "a", ...new AttemptCounter(), inFlight: 0, ejectedBy: 0 };
  const endpoints = (parts.endpoints ?? []).map((endpoint) => ({ ...idle, ...endpoint }));
  const requests = parts.requests ?? requestsOfAttempts(endpoints, parts.unavailable);
  const empty = isServed ? SERVED_NOTHING : SENT_NOTHING;
  return { ...empty, namespace: "default", service: "orders", ...parts, endpoints, requests };
}

/** A histogram of `count` equal latencies. */
export function latenciesOf(count: number, latencyMs: number): Latencies {
  const sum: LatencySum = { latency: [], latencySumMs: 0 };
  for (let i = 0; i < count; i++) recordLatency(sum, latencyMs);
  return sum;
}
