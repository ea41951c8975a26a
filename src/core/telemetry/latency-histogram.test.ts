import fc from "fast-check";
import { expect, test } from "vitest";
import { LATENCY_BOUNDS_MS, LatencyHistogram } from "./latency-histogram.ts";
import { ServedCounter } from "./served-counter.ts";
import { TrafficSum } from "./traffic-sum.ts";

test("counts a latency in the first bucket whose bound is not below it", () => {
  fc.assert(
    fc.property(fc.double({ min: 0, max: 200_000, noNaN: true }), (latencyMs) => {
      const histogram = new LatencyHistogram();
      histogram.record(latencyMs);
      const bucket = histogram.counts.indexOf(1);
      // A logarithm may be wrong in its last bit exactly at a bound.
      const nearly = 1 + 1e-9;
      expect(
        (LATENCY_BOUNDS_MS[bucket] ?? Number.POSITIVE_INFINITY) * nearly,
      ).toBeGreaterThanOrEqual(latencyMs);
      expect(LATENCY_BOUNDS_MS[bucket - 1] ?? -1).toBeLessThan(Math.max(latencyMs * nearly, 1e-9));
    }),
  );
});

test("quantiles are within 10 % of the true ones, also after they were added up", () => {
  const latencies = fc.array(fc.double({ min: 0.25, max: 46_000, noNaN: true }), { minLength: 1 });
  fc.assert(
    fc.property(latencies, fc.constantFrom(0.5, 0.95, 0.99), (all, q) => {
      const sum = new TrafficSum();
      for (const ms of all) {
        const counter = new ServedCounter();
        counter.begin();
        counter.end("success", ms);
        const taken = counter.take("a");
        if (taken !== undefined) sum.add(taken);
      }
      const trueMs = all.toSorted((a, b) => a - b)[Math.ceil(q * all.length) - 1] ?? 0;
      expect(Math.abs((sum.quantileMs(q) ?? 0) / trueMs - 1)).toBeLessThan(0.1);
    }),
    { seed: 1 },
  );
});

test("there is no quantile without samples, and none beyond the last bound", () => {
  const histogram = new LatencyHistogram();
  expect(histogram.quantileMs(0.5)).toBeUndefined();
  for (let i = 0; i < 99; i++) histogram.record(0.9);
  histogram.record(1_000_000);
  expect(histogram.quantileMs(0.5)).toBeCloseTo(0.917, 3);
  expect(histogram.quantileMs(0.99)).toBeCloseTo(0.917, 3);
  expect(histogram.quantileMs(1)).toBe(Number.POSITIVE_INFINITY);
  expect(histogram.sumMs).toBeCloseTo(1_000_089.1, 3);
});
