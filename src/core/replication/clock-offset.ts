/** No message takes this long: a clock that seems further behind is behind. */
const MAX_DELAY_MS = 60_000;

/** What is added to this replica's monotonic clock to give another one's wall clock lies between these. */
export interface ClockBounds {
  /** If its heartbeat took no time. */
  readonly leastMs: number;
  /** If its heartbeat took the whole round trip; `undefined` without an echo. */
  readonly mostMs: number | undefined;
}

/**
 * How far another replica's wall clock is ahead, as far as a delay cannot explain it: 0 for two right clocks, however
 * slow the bus is. Source: RFC 5905, 8, the correctness interval.
 * @param ownMs this replica's wall clock minus its monotonic one
 */
export function provenOffsetMs({ leastMs, mostMs }: ClockBounds, ownMs: number): number {
  const aheadMs = leastMs - ownMs;
  if (aheadMs >= 0) return aheadMs;
  if (mostMs !== undefined) return Math.max(aheadMs, Math.min(0, mostMs - ownMs));
  return aheadMs < -MAX_DELAY_MS ? aheadMs : 0;
}
