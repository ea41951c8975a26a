import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { startPeriodicTask } from "./periodic-task.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test("a periodic task never runs twice at the same time", async () => {
  const events: string[] = [];
  const stop = startPeriodicTask(100, async () => {
    events.push("begin");
    await new Promise((resolve) => setTimeout(resolve, 250));
    events.push("end");
  });
  await vi.advanceTimersByTimeAsync(410);
  await Promise.all([
    stop().then(() => events.push("stopped")),
    vi.advanceTimersByTimeAsync(1_000),
  ]);
  expect(events).toEqual(["begin", "end", "begin", "end", "stopped"]);
});

test("stopping a periodic task rejects if an earlier run failed", async () => {
  const task = vi.fn().mockRejectedValueOnce(new Error("refused")).mockResolvedValue(undefined);
  const stop = startPeriodicTask(100, task);
  await vi.advanceTimersByTimeAsync(1_000);
  await expect(stop()).rejects.toThrow("refused");
});
