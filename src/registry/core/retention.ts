/** How long tombstones and empty services are kept. Longer than a client can be paused without noticing. */
export const DEFAULT_RETENTION_MS = 3_600_000;

export function sweepIntervalMs(retentionMs: number): number {
  return Math.min(60_000, retentionMs / 5);
}
