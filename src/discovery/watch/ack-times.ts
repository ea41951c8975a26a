/**
 * The upper bounds of the histogram's buckets, in milliseconds. Agents acknowledge drains and removals at once, and
 * other updates every 100 ms.
 */
export const ACK_BUCKET_BOUNDS_MS: readonly number[] = [
  ...[1, 2.5, 5, 10, 25, 50, 100, 150, 250, 500],
  ...[1_000, 2_500, 5_000, 10_000, 30_000],
];

/** A histogram of the time that agents take to acknowledge updates. */
export class AckLatencyHistogram {
  /** The count per bucket, not cumulative. The last bucket holds the times above every bound. */
  readonly counts = new Uint32Array(ACK_BUCKET_BOUNDS_MS.length + 1);
  sumMs = 0;

  record(ms: number): void {
    const index = ACK_BUCKET_BOUNDS_MS.findIndex((bound) => ms <= bound);
    const bucket = index < 0 ? ACK_BUCKET_BOUNDS_MS.length : index;
    this.counts[bucket] = (this.counts[bucket] ?? 0) + 1;
    this.sumMs += ms;
  }
}
