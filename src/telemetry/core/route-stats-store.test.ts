import { expect, test } from "vitest";
import { RouteStatsStore } from "./route-stats-store.ts";

const ROUTE = { rule: "api", backend: "v2", succeeded: 45, failed: 5, latencySumMs: 200 };

test("recent route statistics include the traffic that other replicas received", () => {
  const statsStore = new RouteStatsStore();
  for (let second = 0; second < 30; second++)
    for (const isOwn of [true, false]) statsStore.record([ROUTE], isOwn, second * 1_000);
  expect(statsStore.stats(29_999)).toMatchObject([
    {
      perSecond: expect.closeTo(100, -0.5),
      failedShare: expect.closeTo(0.1),
      meanMs: expect.closeTo(4),
    },
  ]);
  expect(statsStore.totals()).toMatchObject([{ succeeded: 30 * 45, failed: 30 * 5 }]);
});

test("the route statistics store limits its rows, and forgets idle rules", () => {
  const statsStore = new RouteStatsStore();
  const many = Array.from({ length: 5_000 }, (_, i) => ({ ...ROUTE, rule: `r${i}` }));
  statsStore.record([{ ...ROUTE, rule: "x".repeat(600) }, ...many], true, 0);
  statsStore.forgetSilent(600_000);
  const stats = statsStore.stats(0);
  expect([stats.length, stats[0]?.rule]).toEqual([4_000, "r0"]);
  statsStore.forgetSilent(600_001);
  expect(statsStore.stats(0)).toEqual([]);
});
