import type { Clock } from "../shared/timing/clock.ts";
import { medianWallMs } from "./core/median-time.ts";

/** The interval for recomputing the cluster time. Heartbeats report the peers' clocks only once a second. */
const REVIEW_MS = 1_000;

/**
 * Returns a clock whose wall time is the median of the replicas' wall clocks. The median is recomputed periodically; in
 * between, the time advances with the monotonic clock. So a jump of the local wall clock affects the result only as one
 * of the values in the next median.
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
