import type { TappedRequest } from "../../../src/telemetry/core/tap/tapped-requests.ts";
import type {
  AttemptCounters,
  ServiceCounters,
} from "../../../src/telemetry/core/tap/traffic-counters.ts";

export function aTappedRequest(more: Partial<TappedRequest> = {}): TappedRequest {
  return {
    atMs: 1_700_000_000_123,
    direction: "out",
    method: "GET",
    path: "/a",
    endpoint: "o-1",
    status: 200,
    durationMs: 1.23,
    attempts: 1,
    flags: "",
    isFailed: false,
    ...more,
  };
}

/**
 * Builds one second of counters for `default/orders`, with one request in flight.
 * @param attempts the number of attempts per endpoint id; all succeed instantly
 */
export function aServiceCounters(attempts: Readonly<Record<string, number>>): ServiceCounters {
  const counters = (count: number): AttemptCounters => ({
    inFlight: 0,
    begun: count,
    succeeded: count,
    failed: 0,
    latencyCounts: [count],
    latencyLowerCounts: [],
  });
  const endpoints = Object.entries(attempts).map(([id, count]) => ({
    id,
    registrationId: "1",
    weight: 100,
    ejected: "",
    ...counters(count),
  }));
  const sum = Object.values(attempts).reduce((a, b) => a + b, 0);
  return { service: "default/orders", ejections: 0, ...counters(sum), inFlight: 1, endpoints };
}
