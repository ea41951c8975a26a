/** The longest plausible message delay. A larger apparent lag is attributed to the sender's clock. */
const MAX_DELAY_MS = 60_000;

/** Bounds on the difference between a peer's wall clock and this replica's monotonic clock. */
export interface ClockBounds {
  /** The lower bound, which assumes that the peer's heartbeat arrived instantly. */
  readonly leastMs: number;
  /** The upper bound, which assumes that the heartbeat took the whole round trip; `undefined` if that is unmeasured. */
  readonly mostMs: number | undefined;
}

/**
 * Returns the part of a peer's wall clock offset that message delay cannot explain. The result is 0 for two correct
 * clocks, however slow the bus is. Source: RFC 5905, 8, the correctness interval.
 * @param ownMs this replica's wall clock minus its monotonic clock
 */
export function provenOffsetMs({ leastMs, mostMs }: ClockBounds, ownMs: number): number {
  const aheadMs = leastMs - ownMs;
  if (aheadMs >= 0) return aheadMs;
  if (mostMs !== undefined) return Math.max(aheadMs, Math.min(0, mostMs - ownMs));
  return aheadMs < -MAX_DELAY_MS ? aheadMs : 0;
}
