import { expect, test } from "vitest";
import { PoolWaitQueue } from "./pool-waiters.ts";

test("a call that has waited too long for a connection is sent after newer calls, and a cancelled call is never sent", () => {
  const waiters = new PoolWaitQueue<{ id: number; yieldsToNewer(): boolean }>(() => 0);
  const cancelled = { id: 0, yieldsToNewer: () => true };
  waiters.add(cancelled);
  for (const id of [1, 2, 3]) waiters.add({ id, yieldsToNewer: () => id === 1 });
  expect(waiters.takeNext()?.id).toBe(2);
  waiters.delete(cancelled);
  expect(Array.from({ length: 3 }, () => waiters.takeNext()?.id)).toEqual([3, 1, undefined]);
});

test.each([
  [7, 0, "old"],
  [8, 0, "new"],
  [8, 5_000, "old"],
])(
  "after %d requests give up waiting and %d ms pass, the pool serves the %s request first",
  (losses, laterMs, name) => {
    let nowMs = 0;
    const waiters = new PoolWaitQueue<{ name?: string; yieldsToNewer?(): boolean }>(() => nowMs);
    const lost = Array.from({ length: losses }, () => ({}));
    for (const waiter of [...lost, { name: "old" }]) waiters.add(waiter);
    nowMs = 1_000;
    for (const waiter of lost) waiters.delete(waiter);
    nowMs += laterMs;
    waiters.add({ name: "new" });
    expect(waiters.takeNext()?.name).toBe(name);
  },
);
