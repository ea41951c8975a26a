/**
 * How long what has ended is remembered: a tombstone, and a service without instances. Longer than a client can be paused
 * without noticing it.
 */
export const DEFAULT_RETENTION_MS = 3_600_000;

/** How often to look for what is older. */
export function sweepIntervalMs(retentionMs: number): number {
  return Math.min(60_000, retentionMs / 5);
}
