import type { AttemptLimits, AttemptListener } from "../exchange.ts";

export interface PoolWaitState {
  /** The reason, if the pool currently allows fewer requests than its configured limit. */
  readonly whyLimited?: string | undefined;
  readonly openedCount: number;
  /** Whether a limit makes requests wait. */
  isFull(limits: AttemptLimits): boolean;
}

/**
 * Decides whether an attempt keeps waiting for a connection. The pool must be full or still opening connections.
 * @param openedBefore the pool's `openedCount` when this wait began
 * @param hasTime whether the attempt's own timeout is still running
 */
export function decideAfterPoolWait(
  pool: PoolWaitState,
  limits: AttemptLimits,
  listener: AttemptListener,
  openedBefore: number,
  hasTime: boolean,
): "wait" | "pool-full" | "connect-failed" {
  if (!pool.isFull(limits) && pool.openedCount === openedBefore) return "connect-failed";
  return hasTime && listener.keepsWaiting?.() !== false ? "wait" : "pool-full";
}

export function explainPoolFull(pool: PoolWaitState, limits: AttemptLimits): string {
  if (pool.whyLimited !== undefined) return pool.whyLimited;
  return pool.isFull(limits)
    ? `all ${limits.maxConnectionsPerEndpoint} connections to it are in use (pool.maxConnectionsPerEndpoint)`
    : "it accepts connections more slowly than requests arrive";
}
