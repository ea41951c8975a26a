import { expect, test } from "vitest";
import type { ChangeBatch } from "./messages.ts";
import { ReceivedChanges } from "./received-changes.ts";

const batch = (prevSeq: number, seq: number, epoch = 1): ChangeBatch => ({
  type: "changes",
  origin: { replicaId: "a", epoch },
  prevSeq,
  seq,
  entries: [],
});

function loaded(sequence: number): ReceivedChanges {
  const received = new ReceivedChanges("a");
  received.markMergedUpTo({ replicaId: "a", epoch: 1, sequence });
  return received;
}

test("a peer's change batches are buffered until the first full synchronization has finished", () => {
  const received = new ReceivedChanges("a");
  expect(received.batch(batch(3, 4))).toEqual([]);
  expect(received.batch(batch(4, 6))).toEqual([]);
  expect(received.isLoaded).toBe(false);
  expect(received.markMergedUpTo({ replicaId: "a", epoch: 1, sequence: 4 })).toEqual([batch(4, 6)]);
  expect(received.position.sequence).toBe(6);
});

test("batches are applied once and in order, even if the bus repeats or reorders them", () => {
  const received = loaded(2);
  expect(received.batch(batch(5, 7))).toEqual([]);
  expect(received.lag).toBe(5);
  expect(received.batch(batch(2, 5))).toEqual([batch(2, 5), batch(5, 7)]);
  expect(received.batch(batch(2, 5))).toEqual([]);
  expect(received.lag).toBe(0);
});

test("when a peer's epoch rises, messages from its previous epoch are ignored", () => {
  const received = loaded(9);
  expect(received.recordReportedPosition(2, 1)).toBe(true);
  expect(received).toMatchObject({ isLoaded: false, lag: 1 });
  expect(received.batch(batch(9, 10, 1))).toEqual([]);
  expect(received.markMergedUpTo({ replicaId: "a", epoch: 1, sequence: 12 })).toEqual([]);
  expect(received.isLoaded).toBe(false);
});
