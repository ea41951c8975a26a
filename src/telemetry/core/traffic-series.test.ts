import * as fc from "fast-check";
import { expect, test } from "vitest";
import { equalLatencies } from "../../../test/support/telemetry/traffic-reports.ts";
import type { AttemptCounts } from "./attempt-counter.ts";
import { TrafficSeries } from "./traffic-series.ts";

function counts(succeeded: number, failed: number, latencyMs: number): AttemptCounts {
  return {
    succeeded,
    clientErrors: 0,
    failed,
    cancelled: 0,
    ...equalLatencies(succeeded + failed, latencyMs),
  };
}

test("a traffic series omits the current time step until that step is complete", () => {
  const series = new TrafficSeries(1_000, 10);
  series.add(counts(3, 1, 8), 5_200);
  series.add(counts(4, 0, 8), 5_900);
  expect(series.points(5_999)).not.toContainEqual(expect.objectContaining({ atMs: 5_000 }));
  expect(series.points(6_000).at(-1)).toEqual({
    atMs: 5_000,
    perSecond: 8,
    failedShare: 0.125,
    p50Ms: expect.closeTo(8 / 2 ** (1 / 8)),
    p99Ms: expect.closeTo(8 / 2 ** (1 / 8)),
  });
});

test("a traffic series reports each request in the second in which it was recorded", async () => {
  const gaps = fc.array(fc.integer({ min: 0, max: 4_000 }), { maxLength: 40 });
  await fc.assert(
    fc.property(gaps, (times) => {
      const series = new TrafficSeries(1_000, 8);
      const added = new Map<number, number>();
      let nowMs = 0;
      for (const gapMs of times) {
        nowMs += gapMs;
        series.add(counts(1, 0, 1), nowMs);
        const second = Math.floor(nowMs / 1_000);
        added.set(second, (added.get(second) ?? 0) + 1);
      }
      const current = Math.floor(nowMs / 1_000);
      for (const { atMs, perSecond } of series.points(nowMs)) {
        expect(perSecond).toBe(added.get(atMs / 1_000) ?? 0);
        expect(atMs / 1_000).toBeGreaterThan(current - 8);
      }
      expect(series.points(nowMs)).toHaveLength(Math.min(current, 7));
    }),
  );
});
