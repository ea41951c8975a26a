import { setImmediate as endOfTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { WriteBatch } from "./write-batch.ts";

test("WriteBatch defers writes only while an event loop turn has several writes", async () => {
  const batch = new WriteBatch();
  const deferredOf = async (count: number) => {
    let left = count;
    for (let i = 0; i < count; i++) batch.add({ flush: () => left-- });
    const deferred = left;
    await endOfTurn();
    expect(left).toBe(0);
    return deferred;
  };
  expect(await deferredOf(64)).toBe(0);
  expect(await deferredOf(10)).toBe(10);
  expect(await deferredOf(40)).toBe(8);
  expect(await deferredOf(1)).toBe(1);
  expect(await deferredOf(1)).toBe(0);
});
