import { expect, test } from "vitest";
import { serviceKey } from "../model/names.ts";
import { type RequestResult, SUCCESS } from "../model/request-outcome.ts";
import { resultOfCall } from "../resilience/outcome.ts";
import { RequestCounter } from "./request-counter.ts";
import { RequestRows } from "./request-rows.ts";
import { RequestStatsStore } from "./request-stats-store.ts";
import type { ServiceTraffic } from "./traffic-report.ts";
import { TrafficTally } from "./traffic-tally.ts";
import { UnreportedTraffic } from "./unreported-traffic.ts";

const KEY = serviceKey("default", "orders");
const INTERNAL = resultOfCall(13);
const REFUSED: RequestResult = { outcome: "refused", cause: "access" };
const NOTHING = { namespace: "default", service: "orders", source: "", retries: 0, unavailable: 0 };
const NO_ATTEMPTS = { id: "a", succeeded: 0, failed: 0, cancelled: 0, inFlight: 0, ejectedBy: 0 };

function attempts(counts: object) {
  return [{ ...NO_ATTEMPTS, latency: [], latencySumMs: 0, ...counts }];
}

function report(...rows: [operation: string, RequestResult, count: number][]): ServiceTraffic {
  const counter = new RequestCounter();
  for (const [operation, result, count] of rows)
    for (let i = 0; i < count; i++)
      counter.add(operation, "a", result, result === SUCCESS ? 100 : 1);
  return { ...NOTHING, endpoints: [], requests: counter.take() };
}

test("failing operations come first, and quick failures make nothing look fast", () => {
  const statsStore = new RequestStatsStore();
  statsStore.record(
    report(["Get", SUCCESS, 6], ["Put", SUCCESS, 1], ["Put", INTERNAL, 13]),
    true,
    5_000,
  );
  expect(statsStore.statsOf(KEY, 6_000)).toMatchObject({
    perSecond: 10,
    serverErrorShare: 0.65,
    p50Ms: expect.closeTo(100, -1.3),
    causes: [{ cause: "INTERNAL", share: 0.65 }],
  });
  expect(statsStore.operationsOf(KEY, 6_000).map(({ name }) => name)).toEqual(["Put", "Get"]);
  expect(statsStore.badRequests(KEY, ["server_error"], 6_000)).toEqual({
    ...{ count: 13, ended: 20 },
    worst: { operation: "Put", ...INTERNAL },
  });
  expect(statsStore.badRequests(KEY, ["refused"], 6_000)).toBeUndefined();
});

test("a pause is no recovery, and successes are", () => {
  const statsStore = new RequestStatsStore();
  statsStore.record(report(["Put", INTERNAL, 5]), true, 0);
  expect(statsStore.badRequests(KEY, ["server_error"], 100_000)?.count).toBe(5);
  expect(statsStore.badRequests(KEY, ["server_error"], 131_000)).toBeUndefined();
  statsStore.record(report(["Put", SUCCESS, 1]), true, 10_000);
  expect(statsStore.badRequests(KEY, ["server_error"], 10_000)).toBeUndefined();
});

test("metrics count only what this replica's agents report", () => {
  const statsStore = new RequestStatsStore();
  statsStore.record(report(["Get", REFUSED, 2]), true, 0);
  statsStore.record(report(["Get", REFUSED, 5]), false, 0);
  expect([...statsStore.totals()][0]?.[1].refusals).toEqual([{ ...REFUSED, count: 2 }]);
});

test("the attempts of an earlier release stand in for its requests", () => {
  const tally = new TrafficTally();
  const endpoints = attempts({ succeeded: 5, refused: 1, failed: 2, cancelled: 1 });
  tally.add({ ...NOTHING, endpoints, unavailable: 1 });
  tally.add(report(["Get", SUCCESS, 1]));
  const statsStore = new RequestStatsStore();
  for (const sum of tally.take()) statsStore.record(sum, true, 0);
  expect([...statsStore.totals()][0]?.[1].outcomes).toEqual({
    ...{ success: 5, client_error: 1, server_error: 2 },
    ...{ refused: 0, abandoned: 1, no_response: 1 },
  });
});

test("too many rows lose their detail, and no request", () => {
  const rows = new RequestRows();
  const row = { ...INTERNAL, count: 1, latency: [], latencySumMs: 0 };
  for (let i = 0; i < 5_000; i++) rows.add({ ...row, operation: `o${i}`, endpoint: `e${i}` });
  expect(rows.all).toHaveLength(2_001);
  expect(rows.all.reduce((sum, { count }) => sum + count, 0)).toBe(5_000);
});

test("of what instances count, only the requests of other callers are left", () => {
  const unreported = new UnreportedTraffic();
  // A request that succeeded with its retry, and two refusals.
  const sent = report(["Get", SUCCESS, 1], ["Get", REFUSED, 2]);
  unreported.add({ ...sent, endpoints: attempts({ succeeded: 1, failed: 3 }) }, 0);
  const served = report(["Get", SUCCESS, 4], ["Get", INTERNAL, 1], ["Get", REFUSED, 2]);
  unreported.add(
    { ...served, endpoints: attempts({ succeeded: 4, failed: 1 }), isServed: true },
    0,
  );
  expect(unreported.take(3_000)[0]?.requests).toMatchObject([{ outcome: "success", count: 3 }]);
  unreported.add({ ...report(["Get", REFUSED, 7]), isServed: true }, 10_000);
  expect(unreported.take(13_000)[0]?.requests).toMatchObject([{ ...REFUSED, count: 7 }]);
});
