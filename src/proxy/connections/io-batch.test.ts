import { setImmediate as endOfTurn } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { IoBatch } from "./io-batch.ts";

async function deferredShare(batch: IoBatch, readsPerTurn: number) {
  let deferred = 0;
  for (let read = 1; read <= 1_000; read++) {
    if (batch.takesRead()) deferred++;
    if (read % readsPerTurn === 0) await endOfTurn();
  }
  return deferred / 1_000;
}

test("reads are deferred only while several arrive in each turn", async () => {
  const batch = new IoBatch();
  expect(await deferredShare(batch, 1)).toBeLessThan(0.02);
  expect(await deferredShare(batch, 10)).toBeGreaterThan(0.85);
  expect(await deferredShare(batch, 1)).toBeLessThan(0.04);
});

test("all reads of a turn are processed before their results are sent in the same turn", async () => {
  const batch = new IoBatch();
  const events: string[] = [];
  batch.open();
  for (const list of ["frames", "writes"] as const) {
    batch.reads.add({
      flush() {
        events.push("read");
        batch[list].add({ flush: () => events.push(list) });
      },
    });
  }
  await endOfTurn();
  expect(events).toEqual(["read", "read", "writes", "frames"]);
});

test("a batch that opens under fake timers still ends", async () => {
  const batch = new IoBatch();
  vi.useFakeTimers();
  batch.open();
  vi.useRealTimers();
  await new Promise(setImmediate);
  expect(batch.isOpen).toBe(false);
});
