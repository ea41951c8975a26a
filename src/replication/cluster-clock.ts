import type { Clock } from "../shared/timing/clock.ts";
import { medianWallMs } from "./core/median-time.ts";

/** The interval for recomputing the cluster time. Heartbeats report the peers' clocks only once a second. */
const REVIEW_MS = 1_000;

/**
 * Returns a clock whose wall time is the median of the replicas' clocks. Between recomputations it follows the
 * monotonic clock, so a step of the local wall clock counts only as one input.
 * @param offsetsMs the offsets of the live peers' wall clocks from the local clock
 */
export function clusterClock(own: Clock, offsetsMs: () => readonly number[]): Clock {
  let reviewedAtMs = Number.NEGATIVE_INFINITY;
  let bootMs = 0;
  return {
    nowMs: () => own.nowMs(),
    wallMs() {
      const nowMs = own.nowMs();
      if (nowMs - reviewedAtMs >= REVIEW_MS) {
        reviewedAtMs = nowMs;
        bootMs = medianWallMs(own.wallMs(), offsetsMs()) - nowMs;
      }
      return bootMs + nowMs;
    },
    after: (delayMs, task) => own.after(delayMs, task),
  };
}
