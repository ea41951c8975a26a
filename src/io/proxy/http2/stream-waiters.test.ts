import { expect, test } from "vitest";
import { StreamWaiters } from "./stream-waiters.ts";

test("late calls are sent after fresh ones, unless they were cancelled", () => {
  const waiters = new StreamWaiters<{ id: number; givesWay(): boolean }>();
  const cancelled = { id: 0, givesWay: () => true };
  waiters.add(cancelled);
  for (const id of [1, 2, 3]) waiters.add({ id, givesWay: () => id === 1 });
  expect(waiters.takeNext()?.id).toBe(2);
  waiters.delete(cancelled);
  expect(Array.from({ length: 3 }, () => waiters.takeNext()?.id)).toEqual([3, 1, undefined]);
});
