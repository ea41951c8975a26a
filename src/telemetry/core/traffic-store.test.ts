import { expect, test } from "vitest";
import { aTrafficReport } from "../../../test/support/telemetry/traffic-reports.ts";
import type { ServiceKey } from "../../shared/core/names.ts";
import type { EndpointTraffic, ServiceTraffic } from "./traffic-report.ts";
import { TrafficStore } from "./traffic-store.ts";
import { TrafficTally } from "./traffic-tally.ts";

const ORDERS = "default/orders" as ServiceKey;

function endpoint(id: string, more: Partial<EndpointTraffic> = {}): EndpointTraffic {
  return {
    id,
    succeeded: 10,
    clientErrors: 0,
    failed: 0,
    cancelled: 0,
    latency: [0, 10],
    latencySumMs: 3,
    inFlight: 1,
    ejectedBy: 0,
    ...more,
  };
}

function report(source: string, ...endpoints: EndpointTraffic[]): ServiceTraffic {
  return aTrafficReport({
    namespace: "default",
    service: "orders",
    source,
    endpoints,
    retries: 2,
    unavailable: 0,
  });
}

/** Records the report once a second for ten seconds, as an agent would send it. */
function record(statsStore: TrafficStore, one: ServiceTraffic): void {
  for (let second = 0; second < 10; second++) statsStore.record(one, "all", second * 1_000);
}

test("a service's statistics are the sum over its endpoints and callers", () => {
  const statsStore = new TrafficStore();
  record(
    statsStore,
    report("default/web", endpoint("a"), endpoint("b", { succeeded: 5, failed: 5 })),
  );
  record(statsStore, report("default/mail", endpoint("a")));
  const orders = statsStore.of(ORDERS, 0)?.figures(10_000).traffic;
  expect(orders).toMatchObject({ perSecond: 30, inFlight: 3, retriesPerSecond: 4 });
  expect(orders?.failedShare).toBeCloseTo(1 / 6, 6);
  const [a, b] = statsStore.of(ORDERS, 0)?.endpoints(10_000) ?? [];
  expect(a).toMatchObject({ id: "a", traffic: { perSecond: 20, failedShare: 0 } });
  expect(b).toMatchObject({ id: "b", traffic: { perSecond: 10, failedShare: 0.5 } });
  const callers = statsStore.of(ORDERS, 0)?.callers(10_000);
  expect(callers?.map(({ source, traffic }) => [source, traffic.perSecond])).toEqual([
    ["default/web", 20],
    ["default/mail", 10],
  ]);
});

test("requests that found no endpoint count as failures of the service", () => {
  const statsStore = new TrafficStore();
  record(statsStore, aTrafficReport({ ...report("", endpoint("a")), unavailable: 10 }));
  expect(statsStore.of(ORDERS, 0)?.figures(10_000).traffic).toMatchObject({
    perSecond: 20,
    failedShare: 0.5,
  });
});

test("idle endpoints are forgotten after a minute, and idle services after an hour", () => {
  const statsStore = new TrafficStore();
  record(statsStore, report("", endpoint("a")));
  statsStore.forgetSilent(69_000, () => true, 0);
  expect(statsStore.of(ORDERS, 0)?.endpoints(69_000)).toHaveLength(1);
  statsStore.forgetSilent(70_000, () => true, 0);
  expect(statsStore.of(ORDERS, 0)?.endpoints(70_000)).toEqual([]);
  expect(statsStore.of(ORDERS, 0)?.coarse.points(70_000)[0]).toMatchObject({ perSecond: 10 });
  statsStore.forgetSilent(3_700_000, () => true, 0);
  expect(statsStore.of(ORDERS, 3_700_000)).toBeUndefined();
});

test("recording reports individually or as a sum gives the same statistics", () => {
  const reports = [
    report("default/web", endpoint("a"), endpoint("b")),
    report("default/web", endpoint("a", { failed: 3, latency: [3, 0, 10] })),
    report("", endpoint("b", { ejectedBy: 1 })),
  ];
  const single = new TrafficStore();
  for (const one of reports) single.record(one, "all", 0);
  const tally = new TrafficTally();
  for (const one of reports) tally.add(one);
  const summed = new TrafficStore();
  for (const one of tally.take()) summed.record(one, "all", 0);
  expect(summed.of(ORDERS, 0)?.figures(1_000)).toEqual(single.of(ORDERS, 0)?.figures(1_000));
  expect(summed.of(ORDERS, 0)?.endpoints(1_000)).toEqual(single.of(ORDERS, 0)?.endpoints(1_000));
  expect(summed.of(ORDERS, 0)?.callers(1_000)).toEqual(single.of(ORDERS, 0)?.callers(1_000));
  expect(tally.take()).toEqual([]);
});
