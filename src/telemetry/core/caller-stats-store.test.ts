import { expect, test } from "vitest";
import { serviceKey } from "../../shared/core/names.ts";
import { CallerStatsStore } from "./caller-stats-store.ts";
import { EMPTY_INBOUND } from "./traffic-report.ts";

const KEY = serviceKey("default", "orders");
const DAY_MS = 86_400_000;

const report = (more: object) => ({
  namespace: "default",
  service: "orders",
  ...EMPTY_INBOUND,
  ...more,
});
const caller = (more: object) => ({
  id: "",
  address: "",
  allowed: 0,
  refused: 0,
  audited: 0,
  ...more,
});

test("a rejected request is counted for its caller, but does not update the time of the last allowed call", () => {
  const statsStore = new CallerStatsStore();
  statsStore.record(report({ callers: [caller({ id: "web", allowed: 2, audited: 1 })] }), 1);
  statsStore.record(report({ callers: [caller({ id: "web", refused: 3 })] }), 2);
  expect(statsStore.callersOf(KEY)).toMatchObject([
    { allowed: 2, audited: 1, refused: 3, seenAtMs: 2, allowedAtMs: 1 },
  ]);
});

const [GET, PUT] = [{ allowed: 1, grpcPaths: ["/a.B/Get"] }, { grpcPaths: ["/a.B/Put"] }];
const MANY = Array.from({ length: 64 }, (_, i) => `/a.B/M${i}`);

test.each<[string, object, string[]]>([
  ["an open stream", PUT, ["/a.B/Get", "/a.B/Put"]],
  ["only refusals", { refused: 1 }, ["/a.B/Get"]],
  ["other traffic", { allowed: 1, grpcPaths: ["*"] }, ["*"]],
  ["requests that an older agent does not name", { allowed: 1, grpcPaths: [] }, ["*"]],
  ["a malformed method", { allowed: 1, grpcPaths: ["/a.B/*"] }, ["*"]],
  ["too many methods", { allowed: 64, grpcPaths: MANY }, ["*"]],
])("a caller's list of gRPC methods stays complete after %s", (_, more, grpcPaths) => {
  const statsStore = new CallerStatsStore();
  for (const counts of [GET, more, GET])
    statsStore.record(report({ callers: [caller({ id: "web", ...counts })] }), 1);
  expect(statsStore.callersOf(KEY)).toMatchObject([{ grpcPaths }]);
});

test("a flood of anonymous callers evicts no identified caller", () => {
  const statsStore = new CallerStatsStore();
  const flood = Array.from({ length: 1_500 }, (_, i) => caller({ address: `a${i}`, refused: 1 }));
  statsStore.record(report({ callers: [caller({ id: "web" }), ...flood] }), 0);
  const callers = statsStore.callersOf(KEY);
  expect([callers.length, callers[0]?.id, callers[1]?.address]).toEqual([1_001, "web", "a500"]);
});

test("CallerStatsStore remembers an idle caller after 7 days, but not after 9", () => {
  const statsStore = new CallerStatsStore();
  statsStore.record(report({ callers: [caller({ id: "job" })] }), 0);
  statsStore.forgetSilent(7 * DAY_MS, () => true);
  expect(statsStore.callersOf(KEY)).toHaveLength(1);
  statsStore.forgetSilent(9 * DAY_MS, () => true);
  expect(statsStore.callersOf(KEY)).toEqual([]);
  statsStore.record(report({ callers: [caller({ id: "job" })] }), 0);
  statsStore.forgetSilent(0, () => false);
  expect(statsStore.callersOf(KEY)).toEqual([]);
});
