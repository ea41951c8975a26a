import { BUCKET_COUNT, bucketOf } from "../../registry/core/table-digest.ts";
import type { OriginPosition } from "../../shared/core/version-vector.ts";
import type { StateEntry } from "./messages.ts";

/**
 * Remembers the latest change of each replica's log in each bucket. Under steady churn, two replicas are never at equal
 * positions in all logs, but they are for almost every bucket.
 */
export class RecentChanges {
  readonly #logs = new Map<string, { readonly epoch: number; readonly sequences: Float64Array }>();

  /** @param position the position after the entries */
  applied({ replicaId, epoch, sequence }: OriginPosition, entries: readonly StateEntry[]): void {
    let log = this.#logs.get(replicaId);
    if (log?.epoch !== epoch) {
      log = { epoch, sequences: new Float64Array(BUCKET_COUNT) };
      this.#logs.set(replicaId, log);
    }
    for (const { service, id } of entries) log.sequences[bucketOf(service, id)] = sequence;
  }

  /** Whether the bucket has a change that a replica at these positions has yet to receive. */
  isAfter(bucket: number, positions: readonly OriginPosition[]): boolean {
    return positions.some(({ replicaId, epoch, sequence }) => {
      const log = this.#logs.get(replicaId);
      return log?.epoch === epoch && (log.sequences[bucket] ?? 0) > sequence;
    });
  }
}
