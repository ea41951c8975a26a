import { expect, test } from "vitest";
import { aServiceCounters, aTappedRequest } from "../../../../test/support/telemetry/tapped.ts";
import { averageOverSeconds } from "./counter-sums.ts";
import { mergeTapBatches, truncateTappedTraffic } from "./merge-batches.ts";
import { NOTHING_TAPPED, type TapBatch, tapBatchWithGap } from "./tap.ts";

function batchOf(agentId: string, seen: Partial<TapBatch>): TapBatch {
  return { ...NOTHING_TAPPED, agentIds: [agentId], gaps: [], ...seen };
}

test("merged tap results are ordered by time, and an agent that answered through another replica is not reported as missing", () => {
  const batch = mergeTapBatches([
    batchOf("a", { requests: [aTappedRequest({ atMs: 1 }), aTappedRequest({ atMs: 3 })] }),
    batchOf("b", { requests: [aTappedRequest({ atMs: 2 })], leftOut: 4 }),
    tapBatchWithGap("r1", "b", "b is lost"),
    tapBatchWithGap("r1", "c", "c is lost"),
  ]);
  expect(batch.requests.map(({ atMs }) => atMs)).toEqual([1, 2, 3]);
  expect(batch).toMatchObject({ agentIds: ["a", "b"], leftOut: 4, gaps: [{ agentId: "c" }] });
});

test.each([
  ["F.........", "F...", 6],
  ["FFFFFFFFF.", "FFF.", 6],
  ["FFFFF.....", "FF..", 6],
  ["F.F", "F.F", 0],
])(
  "truncating the tapped requests %s to four keeps %s (F is a failed request)",
  (all, kept, leftOut) => {
    const requests = [...all].map((kind) => aTappedRequest({ isFailed: kind === "F" }));
    const result = truncateTappedTraffic({ ...NOTHING_TAPPED, requests }, 4);
    expect(result.requests.map(({ isFailed }) => (isFailed ? "F" : ".")).join("")).toBe(kept);
    expect(result.leftOut).toBe(leftOut);
  },
);

test("merging tap results sums the agents' counts by service and by instance process", () => {
  const { services } = mergeTapBatches([
    batchOf("a", { services: [aServiceCounters({ "o-1": 10, "o-2": 5 })] }),
    batchOf("b", { services: [aServiceCounters({ "o-2": 2 })] }),
  ]);
  expect(services).toMatchObject([
    { begun: 17, inFlight: 2, latencyCounts: [17], endpoints: [{ begun: 10 }, { begun: 7 }] },
  ]);
});

test("truncating tapped traffic keeps the busiest endpoints", () => {
  const services = [aServiceCounters({ idle: 0, slow: 1, busy: 9 })];
  const result = truncateTappedTraffic({ ...NOTHING_TAPPED, services }, 2);
  expect(result).toMatchObject({
    services: [{ begun: 10, endpoints: [{ id: "busy" }] }],
    leftOut: 1,
  });
});

test("averaging tapped counters over several seconds keeps only the endpoints of the last second", () => {
  const seconds = [[aServiceCounters({ gone: 2, "o-1": 10 })], [aServiceCounters({ "o-1": 20 })]];
  expect(averageOverSeconds(seconds)).toMatchObject([
    { begun: 16, succeeded: 32, inFlight: 1, endpoints: [{ id: "o-1", begun: 15 }] },
  ]);
});
