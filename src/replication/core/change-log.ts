import type { ReplicaRun } from "../../shared/core/origin.ts";
import { entryBytesAtMost } from "./entry-size.ts";
import type { ChangeBatch, StateEntry } from "./messages.ts";

/** The log's capacity: ten seconds at 1,000 changes/s, which covers a short bus outage. */
export const MAX_LOG_ENTRIES = 10_000;

export interface BatchLimits {
  /** The maximum number of entries per batch. 512 typical instances take about 100 KB. */
  readonly maxEntries: number;
  /** The maximum size of a batch's entries, unless one entry is larger. 128 KiB lets other messages pass on the bus. */
  readonly maxBytes: number;
}

export const DEFAULT_BATCH_LIMITS: BatchLimits = { maxEntries: 512, maxBytes: 131_072 };

/** This replica's most recently published changes, numbered from 1. */
export class ChangeLog {
  readonly origin: ReplicaRun;
  /** Lower these limits if the bus has a smaller message limit. A change applies from the next batch. */
  limits: BatchLimits;
  /** The entry of sequence s is at index s modulo `MAX_LOG_ENTRIES`. */
  readonly #ring: StateEntry[] = [];
  #seq = 0;

  constructor(origin: ReplicaRun, limits: BatchLimits = DEFAULT_BATCH_LIMITS) {
    this.origin = origin;
    this.limits = limits;
  }

  /** The number of the last change. */
  get seq(): number {
    return this.#seq;
  }

  /**
   * Assigns sequence numbers to the entries.
   * @returns the batches, which must be published immediately and in order
   */
  append(entries: Iterable<StateEntry>): ChangeBatch[] {
    return splitIntoBatches(entries, this.limits).map((batch) => {
      const prevSeq = this.#seq;
      for (const entry of batch) this.#ring[++this.#seq % MAX_LOG_ENTRIES] = entry;
      return { type: "changes", origin: this.origin, prevSeq, seq: this.#seq, entries: batch };
    });
  }

  /** Returns the changes after `afterSeq`, or `undefined` if they were discarded or `afterSeq` is in the future. */
  since(afterSeq: number): StateEntry[] | undefined {
    const oldest = Math.max(0, this.#seq - MAX_LOG_ENTRIES);
    if (afterSeq < oldest || afterSeq > this.#seq) return undefined;
    const entries: StateEntry[] = [];
    for (let seq = afterSeq + 1; seq <= this.#seq; seq++) {
      const entry = this.#ring[seq % MAX_LOG_ENTRIES];
      if (entry !== undefined) entries.push(entry);
    }
    return entries;
  }
}

export function splitIntoBatches(
  entries: Iterable<StateEntry>,
  limits: BatchLimits,
): StateEntry[][] {
  const batches: StateEntry[][] = [];
  let batch: StateEntry[] = [];
  let bytes = 0;
  for (const entry of entries) {
    const size = entryBytesAtMost(entry);
    const isFull = batch.length >= limits.maxEntries || bytes + size > limits.maxBytes;
    if (batch.length > 0 && isFull) {
      batches.push(batch);
      batch = [];
      bytes = 0;
    }
    batch.push(entry);
    bytes += size;
  }
  if (batch.length > 0) batches.push(batch);
  return batches;
}
