import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { waitUntil } from "../../../test/support/harness/wait-until.ts";
import { LazyTimer } from "./lazy-timer.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test("an infinite delay never fires the timer, and cancels the previous delay", () => {
  const task = vi.fn();
  const timer = new LazyTimer(task);
  timer.start(50);
  timer.start(Number.POSITIVE_INFINITY);
  vi.advanceTimersByTime(3_600_000);
  expect(task).not.toHaveBeenCalled();
  timer.start(50);
  vi.advanceTimersByTime(50);
  expect(task).toHaveBeenCalledTimes(1);
});

test("after a process pause, the timer fires late so that pending responses can be read first", async () => {
  vi.useRealTimers();
  const task = vi.fn();
  new LazyTimer(task).start(100);
  const overdue = new Promise((resolve) => setTimeout(resolve, 101));
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 150);
  await overdue;
  expect(task).not.toHaveBeenCalled();
  await waitUntil(() => expect(task).toHaveBeenCalledOnce());
});

test.each([
  [1_000, 1_000],
  [1_000, 20],
  [20, 1_000],
  [3, 3],
])(
  "a timer started with %i ms and restarted with %i ms fires relative to the restart",
  (formerMs, delayMs) => {
    for (let elapsedMs = 0; elapsedMs < formerMs; elapsedMs++) {
      const task = vi.fn();
      const timer = new LazyTimer(task);
      timer.start(formerMs);
      if (elapsedMs % 2 === 0) timer.stop();
      vi.advanceTimersByTime(elapsedMs);
      timer.start(delayMs);
      vi.advanceTimersByTime(delayMs - 1);
      expect(task).not.toHaveBeenCalled();
      vi.advanceTimersByTime(1);
      expect(task).toHaveBeenCalledOnce();
    }
  },
);

test("start() with a short delay overrides a long delay, even after restart()", () => {
  const task = vi.fn();
  const timer = new LazyTimer(task);
  timer.start(1_000);
  timer.restart();
  timer.start(20);
  vi.advanceTimersByTime(20);
  expect(task).toHaveBeenCalledOnce();
});

test("a LazyTimer can be started again after end(), as for a retry", () => {
  const task = vi.fn();
  const timer = new LazyTimer(task);
  timer.start(50);
  timer.end();
  timer.start(50);
  vi.advanceTimersByTime(50);
  expect(task).toHaveBeenCalledOnce();
});
