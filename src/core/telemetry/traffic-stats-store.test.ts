import { expect, test } from "vitest";
import type { ServiceKey } from "../model/names.ts";
import type { EndpointTraffic, ServiceTraffic } from "./traffic-report.ts";
import { TrafficStatsStore } from "./traffic-stats-store.ts";
import { TrafficTally } from "./traffic-tally.ts";

const ORDERS = "default/orders" as ServiceKey;

function endpoint(id: string, more: Partial<EndpointTraffic> = {}): EndpointTraffic {
  return {
    id,
    succeeded: 10,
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
  return { namespace: "default", service: "orders", source, endpoints, retries: 2, unavailable: 0 };
}

/** Ten seconds of it, once a second, as agents tell. */
function record(statsStore: TrafficStatsStore, one: ServiceTraffic): void {
  for (let second = 0; second < 10; second++) statsStore.record(one, second * 1_000);
}

test("a service's figures are the sum of its endpoints, whatever asked them", () => {
  const statsStore = new TrafficStatsStore();
  record(
    statsStore,
    report("default/web", endpoint("a"), endpoint("b", { succeeded: 5, failed: 5 })),
  );
  record(statsStore, report("default/mail", endpoint("a")));
  const [orders] = statsStore.services(10_000);
  expect(orders).toMatchObject({ key: ORDERS, perSecond: 30, inFlight: 3, retriesPerSecond: 4 });
  expect(orders?.failedShare).toBeCloseTo(1 / 6, 6);
  const [a, b] = statsStore.endpointsOf(ORDERS, 10_000);
  expect(a).toMatchObject({ id: "a", perSecond: 20, failedShare: 0 });
  expect(b).toMatchObject({ id: "b", perSecond: 10, failedShare: 0.5 });
  const callers = statsStore.callersOf(ORDERS, 10_000);
  expect(callers.map(({ source, perSecond }) => [source, perSecond])).toEqual([
    ["default/web", 20],
    ["default/mail", 10],
  ]);
});

test("requests that no endpoint could take are failures of the service", () => {
  const statsStore = new TrafficStatsStore();
  record(statsStore, { ...report("", endpoint("a")), unavailable: 10 });
  expect(statsStore.services(10_000)[0]).toMatchObject({ perSecond: 20, failedShare: 0.5 });
});

test("what is silent is forgotten: endpoints after a minute, services after an hour", () => {
  const statsStore = new TrafficStatsStore();
  record(statsStore, report("", endpoint("a")));
  statsStore.forgetSilent(69_000);
  expect(statsStore.endpointsOf(ORDERS, 69_000)).toHaveLength(1);
  statsStore.forgetSilent(70_000);
  expect(statsStore.endpointsOf(ORDERS, 70_000)).toEqual([]);
  expect(statsStore.history(ORDERS, "coarse", 70_000)[0]).toMatchObject({ perSecond: 10 });
  statsStore.forgetSilent(3_700_000);
  expect(statsStore.services(3_700_000)).toEqual([]);
});

test("many reports and their sum say the same", () => {
  const reports = [
    report("default/web", endpoint("a"), endpoint("b")),
    report("default/web", endpoint("a", { failed: 3, latency: [3, 0, 10] })),
    report("", endpoint("b", { ejectedBy: 1 })),
  ];
  const single = new TrafficStatsStore();
  for (const one of reports) single.record(one, 0);
  const tally = new TrafficTally();
  for (const one of reports) tally.add(one);
  const summed = new TrafficStatsStore();
  for (const one of tally.take()) summed.record(one, 0);
  expect(summed.services(1_000)).toEqual(single.services(1_000));
  expect(summed.endpointsOf(ORDERS, 1_000)).toEqual(single.endpointsOf(ORDERS, 1_000));
  expect(summed.callersOf(ORDERS, 1_000)).toEqual(single.callersOf(ORDERS, 1_000));
  expect(tally.take()).toEqual([]);
});
