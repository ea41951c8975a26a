import type { Clock } from "./clock.ts";

type Timers = Pick<Clock, "after">;

/** The first run is after one interval. @returns a function that stops the timer */
export function repeatEvery(clock: Timers, everyMs: number, task: () => void): () => void {
  let cancel: () => void;
  const next = (): void => {
    cancel = clock.after(everyMs, () => {
      next();
      task();
    });
  };
  next();
  return () => cancel();
}

/** Limits the time for which one timer blocks the event loop. */
const MAX_SHARING_TASKS = 128;

interface SharedTimer {
  readonly everyMs: number;
  readonly tasks: Set<() => void>;
  readonly stop: () => void;
}

const sharedTimers = new WeakMap<Timers, Set<SharedTimer>>();

/**
 * Like `repeatEvery`, but tasks with the same interval share a timer, so the first run may come early. Waking up costs
 * a process with many idle proxies more than their tasks do.
 */
export function repeatTogether(clock: Timers, everyMs: number, task: () => void): () => void {
  const timers = sharedTimers.get(clock) ?? new Set();
  const timer =
    [...timers].find((one) => one.everyMs === everyMs && one.tasks.size < MAX_SHARING_TASKS) ??
    startSharedTimer(clock, everyMs);
  sharedTimers.set(clock, timers.add(timer));
  const own = (): void => task();
  timer.tasks.add(own);
  return () => {
    if (!timer.tasks.delete(own) || timer.tasks.size > 0) return;
    timer.stop();
    timers.delete(timer);
  };
}

function startSharedTimer(clock: Timers, everyMs: number): SharedTimer {
  const tasks = new Set<() => void>();
  const stop = repeatEvery(clock, everyMs, () => {
    for (const task of [...tasks]) if (tasks.has(task)) task();
  });
  return { everyMs, tasks, stop };
}
