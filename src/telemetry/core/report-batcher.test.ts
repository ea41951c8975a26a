import { expect, test } from "vitest";
import { aTrafficReport, equalLatencies } from "../../../test/support/telemetry/traffic-reports.ts";
import { serviceKey } from "../../shared/core/names.ts";
import { NO_CONNECTIONS } from "./connection-counts.ts";
import { TrafficBreakdown } from "./health/traffic-breakdown.ts";
import { ReportBatcher, reportIntervalSeconds } from "./report-batcher.ts";
import { TrafficStore } from "./traffic-store.ts";
import { UnreportedTrafficFinder } from "./unreported-traffic.ts";

const connections = { ...NO_CONNECTIONS, open: 2, sentBytes: 100 };
const endpoints = [{ succeeded: 7, failed: 1, inFlight: 2, connections, ...equalLatencies(8, 4) }];
const REPORT = aTrafficReport({ endpoints });

function aBatcher(seconds: number): ReportBatcher {
  const batcher = new ReportBatcher();
  batcher.setSeconds(seconds);
  return batcher;
}

test("a replica asks for less frequent traffic reports only if it has many agents", () => {
  expect([0, 400, 401, 1_000, 20_000].map(reportIntervalSeconds)).toEqual([1, 1, 2, 3, 3]);
});

test("batched reports produce the same statistics as reports sent every second", () => {
  const statsWith = (seconds: number): unknown[] => {
    const [batcher, store] = [aBatcher(seconds), new TrafficStore()];
    for (let nowMs = 4_000 - seconds * 1_000; nowMs <= 15_000; nowMs += 1_000) {
      for (const report of batcher.pass([REPORT], nowMs)) store.record(report, "all", nowMs);
      store.secondPassed(nowMs);
    }
    const stats = store.of(serviceKey("default", "orders"), 15_000);
    expect(stats?.totals.outcomes.success).toBe((12 + seconds) * 7);
    return [stats?.figures(15_000), stats?.endpoints(15_000), stats?.fine.points(15_000)];
  };
  const textOf = (stats: unknown): string =>
    JSON.stringify(stats, (_, value) => (typeof value === "number" ? value.toFixed(9) : value), 1);
  expect(textOf(statsWith(3))).toEqual(textOf(statsWith(1)));
});

test("an instance's rates are steady at every moment, whatever the sizes and phases of its callers' reports", () => {
  const store = new TrafficStore();
  const callers = [
    { seconds: 3, phase: 0, perSecond: 100 },
    { seconds: 3, phase: 1, perSecond: 4 },
    { seconds: 2, phase: 1, perSecond: 9 },
    { seconds: 1, phase: 0, perSecond: 7 },
  ];
  for (let second = 0; second < 200; second++) {
    const nowMs = second * 1_000 + 1;
    for (const { seconds, phase, perSecond } of callers) {
      const counts = { succeeded: perSecond * seconds, inFlight: perSecond * seconds };
      if (second % seconds === phase)
        store.record(aTrafficReport({ endpoints: [counts], seconds }), "all", nowMs);
    }
    store.secondPassed(nowMs);
    if (second < 30) continue;
    const endMs = nowMs + 998;
    const [instance] = store.of(serviceKey("default", "orders"), endMs)?.endpoints(endMs) ?? [];
    const { traffic, requests } = instance ?? {};
    for (const rate of [traffic?.perSecond, traffic?.inFlight, requests?.perSecond])
      expect(rate).toBeCloseTo(120, 1);
  }
});

test.for([7, 8, 9])(
  "a busy report in second %i does not multiply the gauges that follow it",
  (busySecond) => {
    const store = new TrafficStore();
    for (let second = busySecond; second < 40; second++) {
      const nowMs = second * 1_000;
      const counts = second === busySecond ? { succeeded: 3_000 } : { ejectedBy: 3 };
      if ((second - busySecond) % 3 === 0)
        store.record(aTrafficReport({ endpoints: [counts], seconds: 3 }), "all", nowMs);
      const [instance] = store.of(serviceKey("default", "orders"), nowMs)?.endpoints(nowMs) ?? [];
      expect(instance?.traffic.ejectedBy).toBeLessThanOrEqual(1.5);
    }
  },
);

test("batched reports give the diagnosis the same evidence as reports sent every second", () => {
  const evidenceWith = (seconds: number) => {
    const batcher = aBatcher(seconds);
    const breakdown = new TrafficBreakdown({ countDelayed: () => 0, countSlow: () => 0 });
    const delivering = { ...NO_CONNECTIONS, open: 1, receivedBytes: 9 };
    const report = aTrafficReport({ endpoints: [{ failed: 1, connections: delivering }] });
    for (let nowMs = 1_000; nowMs <= 6_000; nowMs += 1_000)
      for (const sent of batcher.pass([report], nowMs))
        if (!sent.isServed) breakdown.record(sent, undefined, nowMs);
    const [instance] = breakdown.instances(6_000).values();
    return instance?.failed;
  };
  for (const seconds of [1, 3])
    expect(evidenceWith(seconds)).toMatchObject({ bad: 6, total: 12, badSeconds: 6 });
});

test("splitting a report into seconds loses no counts to rounding", () => {
  const store = new TrafficStore();
  store.record({ ...REPORT, seconds: 3 }, "all", 0);
  for (const nowMs of [0, 1_000, 2_000, 3_000]) store.secondPassed(nowMs);
  const stats = store.of(serviceKey("default", "orders"), 4_000);
  expect(stats?.fine.points(4_000).map(({ perSecond }) => perSecond)).toEqual([4, 2, 2, 0]);
  expect(stats?.totals.connections(4_000)?.sentBytes).toBe(100);
});

test("ReportBatcher loses no counts when its batch interval is shortened", () => {
  const batcher = aBatcher(3);
  const sent: string[] = [];
  for (let nowMs = 0; nowMs <= 5_500; nowMs += 500) {
    if (nowMs === 3_000) batcher.setSeconds(1);
    for (const report of batcher.pass([REPORT], nowMs))
      sent.push(`${nowMs}: ${report.endpoints[0]?.failed}`);
  }
  expect(sent).toEqual(["2000: 5", "5000: 6", "5500: 1"]);
});

test("a report of traffic that used route rules is not batched, because rollouts evaluate it", () => {
  const routes = [{ rule: "default", backend: "v2", succeeded: 1, failed: 0, latencySumMs: 1 }];
  const routed = aTrafficReport({ routes });
  expect(aBatcher(3).pass([REPORT, routed], 0)).toEqual([routed]);
});

test("a request that both the instance and the caller report counts once, even if the caller's report is late", () => {
  const unreported = new UnreportedTrafficFinder();
  unreported.add(aTrafficReport({ endpoints, isServed: true, seconds: 3 }), 0);
  expect(unreported.take(4_000)).toEqual([]);
  unreported.add({ ...REPORT, seconds: 3 }, 4_500);
  expect(unreported.take(5_000)).toEqual([]);
});

test("the count of open connections stays correct when only some of a service's reports use route rules", () => {
  const routes = [{ rule: "default", backend: "v2", succeeded: 1, failed: 0, latencySumMs: 1 }];
  const pool = [{ inFlight: 30, connections: { ...NO_CONNECTIONS, open: 30 } }];
  const [batcher, store] = [aBatcher(3), new TrafficStore()];
  for (let nowMs = 0; nowMs <= 15_000; nowMs += 1_000) {
    const report = aTrafficReport({ endpoints: pool, routes: nowMs % 3_000 === 0 ? routes : [] });
    for (const sent of batcher.pass([report], nowMs)) store.record(sent, "all", nowMs);
    store.secondPassed(nowMs);
  }
  const stats = store.of(serviceKey("default", "orders"), 15_000);
  expect(stats?.figures(15_000).connections?.open).toBe(30);
  expect(batcher.pass([REPORT], 90_000)).toMatchObject([{ seconds: 3 }]);
});
