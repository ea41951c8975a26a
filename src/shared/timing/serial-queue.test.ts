import { expect, test } from "vitest";
import { SerialQueue } from "./serial-queue.ts";

test("a task starts after the previous task has ended, even if that task failed", async () => {
  const queue = new SerialQueue();
  const first = Promise.withResolvers<void>();
  const events: string[] = [];
  const failed = queue.run(() => first.promise).catch((error: Error) => error.message);
  const second = queue.run(() => events.push("second"));
  await new Promise(setImmediate);
  expect(events).toEqual([]);
  first.reject(new Error("the disk is full"));
  await queue.finished();
  expect([await failed, await second, events]).toEqual(["the disk is full", 1, ["second"]]);
});
