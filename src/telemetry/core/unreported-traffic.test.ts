import { expect, test } from "vitest";
import { aTrafficReport } from "../../../test/support/telemetry/traffic-reports.ts";
import { AttemptCounter } from "./attempt-counter.ts";
import type { EndpointTraffic } from "./traffic-report.ts";
import { UnreportedTrafficFinder } from "./unreported-traffic.ts";

type Report = readonly [second: number, side: "served" | "sent", counts: Partial<EndpointTraffic>];

function unreportedOf(reports: readonly Report[]): AttemptCounter {
  const traffic = new UnreportedTrafficFinder();
  const sum = new AttemptCounter();
  for (let second = 0; second < 30; second++) {
    for (const [, side, counts] of reports.filter(([at]) => at === second)) {
      const { succeeded = 0, failed = 0 } = counts;
      const times = { latency: [0, succeeded + failed], latencySumMs: succeeded + failed };
      const gauges = { cancelled: 0, inFlight: 0, ejectedBy: 0 };
      const endpoints = [{ id: "a", succeeded, failed, ...times, ...gauges, ...counts }];
      const names = { namespace: "default", service: "orders", source: "" };
      const rest = { retries: 0, unavailable: 0, isServed: side === "served" };
      traffic.add(aTrafficReport({ ...names, endpoints, ...rest }), second * 1_000);
    }
    for (const one of traffic.take(second * 1_000).flatMap((rest) => rest.endpoints)) sum.add(one);
  }
  return sum;
}

const served = (second: number, counts: Report[2]): Report => [second, "served", counts];
const sent = (second: number, counts: Report[2]): Report => [second, "sent", counts];
const ok = (succeeded: number) => ({ succeeded });

test.each([
  ["no caller reports", [served(1, { succeeded: 9, failed: 1 })], 9, 1],
  ["the caller reports earlier", [sent(1, ok(10)), served(3, ok(10))], 0, 0],
  ["the caller reports later", [served(1, ok(10)), sent(3, ok(10))], 0, 0],
  [
    "the seconds differ",
    [served(1, ok(3)), sent(1, ok(8)), served(2, ok(7)), sent(2, ok(2))],
    0,
    0,
  ],
  ["one of two callers reports", [served(1, ok(10)), sent(1, ok(4))], 6, 0],
  ["a caller's report counts once", [sent(1, ok(4)), served(1, ok(4)), served(2, ok(4))], 4, 0],
  ["a caller timed out", [sent(1, { failed: 2 }), served(1, { cancelled: 2 })], 0, 0],
  ["a caller could not connect", [sent(1, { failed: 5 }), served(1, ok(5))], 5, 0],
  ["only the callers' rows are added up", [sent(1, { id: "", ...ok(7) }), served(1, ok(10))], 3, 0],
  [
    "only the instances' rows are added up",
    [sent(1, ok(7)), served(1, { id: "", ...ok(10) })],
    3,
    0,
  ],
  ["a caller's report is old", [sent(1, ok(10)), served(9, ok(10))], 10, 0],
  ["it is about another instance", [sent(1, { id: "b", ...ok(10) }), served(1, ok(10))], 10, 0],
])("traffic statistics count each request once when %s", (_name, reports, succeeded, failed) => {
  const sum = unreportedOf(reports);
  expect(sum).toMatchObject({ succeeded, failed, cancelled: 0, latencySumMs: succeeded + failed });
  expect(sum.latency[1] ?? 0).toBe(succeeded + failed);
});
