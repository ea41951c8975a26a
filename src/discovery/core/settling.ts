/**
 * The settling period after a replica starts, during which clients reconnect. Until the replica has settled, agents
 * merge its updates instead of replacing their endpoints, and no drain is reported as safe.
 */
export interface SettlingPeriod {
  readonly startedAtMs: number;
  readonly settleAfterMs: number;
}

/** The settling period: three times the longest reconnect backoff of agents and sessions. */
export const DEFAULT_SETTLE_AFTER_MS = 30_000;

/** Returns when the replica settles: `settleAfterMs` after its start, or after the longest restored lease if longer. */
export function settlesAtMs(settling: SettlingPeriod, longestRestoredLeaseMs: number): number {
  return settling.startedAtMs + Math.max(settling.settleAfterMs, longestRestoredLeaseMs);
}
