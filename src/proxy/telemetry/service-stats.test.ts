import { expect, test } from "vitest";
import { equalLoads } from "../../../test/support/proxy/loads.ts";
import { ServiceStats } from "./service-stats.ts";

test("cancelled attempts are counted, but excluded from the latency statistics", () => {
  const stats = new ServiceStats();
  for (let i = 0; i < 4; i++) stats.begin();
  stats.end("success", 5);
  stats.end("failure", 7);
  stats.end("cancelled", 9_000);
  expect([stats.begun, stats.succeeded, stats.failed, stats.cancelled, stats.inFlight]).toEqual([
    4, 1, 1, 1, 1,
  ]);
  expect([stats.latency.reduce((a, b) => a + b), stats.latencySumMs]).toEqual([2, 12]);
});

test("service statistics count each endpoint separately", () => {
  const stats = new ServiceStats();
  const [a, b] = equalLoads(2);
  if (a === undefined || b === undefined) throw new Error("two loads expected");
  stats.of(a).begin();
  expect(stats.of(a).begun).toBe(1);
  expect(stats.of(b).begun).toBe(0);
});
