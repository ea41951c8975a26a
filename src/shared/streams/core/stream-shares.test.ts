import { expect, test } from "vitest";
import { seededRandom } from "../../../../test/support/determinism/seeded-random.ts";
import {
  clientsMissingAtPeers,
  isClientLoadUneven,
  planShutdownMoves,
  planSurplusMoves,
} from "./stream-shares.ts";

const takers = (counts: readonly number[]) =>
  counts.map((count, i) => ({ replicaId: `${i}`, count }));

test.each([
  { own: 150, others: [150, 0], uneven: true, lacking: 100 },
  { own: 105, others: [104, 91], uneven: false, lacking: 9 },
  { own: 1, others: [0, 0], uneven: false, lacking: 2 / 3 },
  { own: 2, others: [0], uneven: true, lacking: 1 },
  { own: 9, others: [], uneven: false, lacking: 0 },
])(
  "with $own clients on this replica and $others on its peers, the load counts as uneven: $uneven",
  ({ own, others, uneven, lacking }) => {
    expect(isClientLoadUneven(own, takers(others))).toBe(uneven);
    expect(clientsMissingAtPeers(own, takers(others))).toBeCloseTo(lacking);
  },
);

test("replicas that rebalance at the same time reach an even load without moving extra clients", () => {
  const random = seededRandom(1);
  for (let round = 0; round < 300; round++) {
    const before = Array.from({ length: 2 + (round % 4) }, () => Math.floor(random() ** 2 * 1_000));
    const mean = before.reduce((a, b) => a + b) / before.length;
    const after = [...before];
    for (const [i, own] of before.entries()) {
      const moves = planSurplusMoves(own, takers(before).toSpliced(i, 1), Number.POSITIVE_INFINITY);
      expect(moves.length).toBe(Math.max(0, own - Math.ceil(mean)));
      for (const to of moves) after[Number(to)] = (after[Number(to)] ?? 0) + 1;
      after[i] = (after[i] ?? 0) - moves.length;
    }
    for (const count of after) expect(Math.abs(count - mean)).toBeLessThan(2 * before.length);
  }
});

test("rebalancing moves no more clients than the limit", () => {
  expect(planSurplusMoves(90, takers([0, 0]), 4)).toEqual(["0", "0", "1", "1"]);
});

test("a stopping replica moves its clients to the least loaded peers first", () => {
  expect(planShutdownMoves(3, takers([10, 0]))).toEqual(["1", "1", "1"]);
  expect(planShutdownMoves(4, takers([5, 5]))).toEqual(["0", "0", "1", "1"]);
  expect(planShutdownMoves(4, [])).toEqual([]);
  expect(planShutdownMoves(0, takers([0]))).toEqual([]);
});
