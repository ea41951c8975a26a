import type { Clock } from "../../../src/shared/timing/clock.ts";

/**
 * Returns a clock that runs `factor` times as fast. It shortens waits of minutes in tests with real processes.
 *
 * @param aheadMs how far the wall clock is ahead.
 */
export function fastClock(factor: number, aheadMs = 0): Clock {
  return {
    nowMs: () => performance.now() * factor,
    // The wall clock is sped up too, because programs add monotonic durations to wall times.
    wallMs: () => performance.timeOrigin + performance.now() * factor + aheadMs,
    after(delayMs, task) {
      const timer = setTimeout(task, delayMs / factor);
      return () => clearTimeout(timer);
    },
  };
}
