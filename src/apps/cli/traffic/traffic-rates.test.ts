import { expect, test } from "vitest";
import { counterDeltas } from "../../../telemetry/core/tap/counter-sums.ts";
import type {
  EndpointCounters,
  TrafficCounters,
} from "../../../telemetry/core/tap/traffic-counters.ts";
import { type ServiceRates, trafficRates } from "./traffic-rates.ts";

function trafficBetween(before: TrafficCounters, after: TrafficCounters): ServiceRates[] {
  return trafficRates(counterDeltas(before, after), after.latencyBoundsMs);
}

const IDLE = {
  inFlight: 0,
  begun: 0,
  succeeded: 0,
  failed: 0,
  latencyCounts: [],
  latencyLowerCounts: [],
};

function endpoint(id: string, more: Partial<EndpointCounters> = {}): EndpointCounters {
  return { id, registrationId: "1", weight: 100, ejected: "", ...IDLE, ...more };
}

function poll(atMs: number, ...endpoints: readonly EndpointCounters[]): TrafficCounters {
  const service = { service: "default/orders", ejections: 0, ...IDLE, endpoints };
  return { atMs, latencyBoundsMs: [1, 2, 4], services: [service] };
}

test("traffic rates, success rates and latencies cover only the interval between two polls", () => {
  const before = endpoint("a", {
    begun: 100,
    succeeded: 90,
    failed: 10,
    latencyCounts: [0, 0, 99],
  });
  const counts = { begun: 120, succeeded: 107, failed: 11, latencyCounts: [9, 8, 99, 1] };
  const after = endpoint("a", { ...counts, inFlight: 2 });
  const [service] = trafficBetween(poll(1_000, before), poll(3_000, after));
  expect(service?.endpoints[0]).toEqual({
    id: "a",
    weight: 100,
    ejected: "",
    requestsPerSecond: 10,
    successRate: 17 / 18,
    p50Ms: 1,
    p95Ms: 4,
    p99Ms: 4,
    inFlight: 2,
  });
});

test("a rate covers the time between the readings of its own service", () => {
  const read = (pageAtMs: number, atMs: number, begun: number): TrafficCounters => {
    const page = poll(pageAtMs, endpoint("a", { begun }));
    return { ...page, services: page.services.map((one) => ({ ...one, atMs })) };
  };
  const [service] = trafficBetween(read(0, 100, 0), read(1_000, 2_100, 20));
  expect(service?.endpoints[0]?.requestsPerSecond).toBe(10);
});

test("traffic statistics list the busiest endpoint first", () => {
  const endpoints = [endpoint("a"), endpoint("b", { begun: 7 })];
  const [service] = trafficBetween(poll(0), poll(1_000, ...endpoints));
  expect(service?.endpoints.map(({ id }) => id)).toEqual(["b", "a"]);
  expect(service?.endpoints[1]).toMatchObject({ successRate: null, p99Ms: null });
});

test("an endpoint's request rate is correct after a restart resets its counters", () => {
  const before = endpoint("a", { begun: 500 });
  const after = endpoint("a", { begun: 3, registrationId: "2" });
  const [service] = trafficBetween(poll(0, before), poll(1_000, after));
  expect(service?.endpoints[0]?.requestsPerSecond).toBe(3);
});
