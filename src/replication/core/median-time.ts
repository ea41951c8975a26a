/**
 * Returns the cluster's wall clock: the median of all live replicas' clocks. Replicas use it to timestamp registrations
 * and to detect timestamps too far in the future, so that one wrong clock does not affect the order of processes. With an
 * even count, the later middle clock wins, so that neither replica's timestamps lie in the other's future.
 * @param offsetsMs the offsets of the other live replicas' wall clocks from the local clock
 */
export function medianWallMs(ownWallMs: number, offsetsMs: readonly number[]): number {
  const offsets = [0, ...offsetsMs].sort((a, b) => a - b);
  return ownWallMs + (offsets[Math.floor(offsets.length / 2)] ?? 0);
}
