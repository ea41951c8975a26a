/** One run of a replica. Only that run numbers its changes and writes its clients' attachments. */
export interface ReplicaRun {
  readonly replicaId: string;
  /** Increases at each start. A safe integer, in practice the wall-clock time in milliseconds. */
  readonly epoch: number;
}

/** A thousand years. No clock error is this large, so only a corrupt epoch exceeds the limit. */
const MAX_AHEAD_MS = 1_000 * 365 * 86_400_000;

/**
 * Whether an epoch is small enough to leave room for later epochs. An epoch from a wrong clock is still valid, because
 * epochs only order the runs of one replica, and the next run takes a higher epoch.
 */
export function isPlausibleEpoch(epoch: number, wallMs: number): boolean {
  return epoch <= wallMs + MAX_AHEAD_MS;
}
