import { MAX_TOTAL_SPEC_BYTES } from "../../../../shared/core/resource.ts";
import { isStorageFull, natsStorageFullError } from "../../../../shared/nats/jetstream-trouble.ts";
import type { NatsBucket } from "./nats-bucket.ts";

const MIB = 2 ** 20;

/** A capacity that fits the resources of the largest mesh and their history, with a margin. */
const ENOUGH_BYTES = 3 * MAX_TOTAL_SPEC_BYTES;

/** The capacity is not measured while the stream is smaller than this, as it is in most meshes. */
const MEASURE_FROM_BYTES = 64 * 1024;

/** The fraction of the capacity that writes may use. Deletions, the leader's lease and peers need the rest. */
const USABLE_SHARE = 0.9;

/** The search ends when the estimate is within this ratio of the real capacity. */
const PRECISION = 1.05;

/**
 * Measures how many bytes the stream may hold. A NATS cluster that exceeds its storage limit elects no leader, so
 * nothing can be removed: the limit must be known in advance. NATS does not report the limit, but rejects a larger
 * `max_bytes`.
 */
export class StreamCapacity {
  /** True if NATS is nearly full: it rejected the smallest `max_bytes` that is safe to try. */
  isTight = false;
  readonly #bucket: NatsBucket;
  /** The largest `max_bytes` that NATS has accepted; 0 while unknown. */
  #grantedBytes = 0;
  #measuring: Promise<void> | undefined;
  #isDue = true;
  #writingBytes = 0;

  constructor(bucket: NatsBucket) {
    this.#bucket = bucket;
  }

  get bytes(): number {
    const isLimited = this.#grantedBytes > 0 && this.#grantedBytes < ENOUGH_BYTES;
    const { maxBytes } = this.#bucket.limits;
    return isLimited ? Math.min(maxBytes, this.#grantedBytes) : maxBytes;
  }

  /** Like `isTight`, but also true while a measurement is outstanding or has failed. */
  get mayBeTight(): boolean {
    return this.isTight || (this.#grantedBytes === 0 && this.#needsMeasuring(0));
  }

  /** Makes `measure` probe again if the capacity is unknown, or if it is too small and `mayHaveGrown` is set. */
  scheduleRemeasure(mayHaveGrown: boolean): void {
    if (this.#grantedBytes === 0 || (mayHaveGrown && this.#grantedBytes < ENOUGH_BYTES))
      this.#isDue = true;
  }

  /** Probes the capacity once, when the stream is large enough to matter. @param moreBytes the next write's size */
  async measure(moreBytes: number): Promise<void> {
    if (this.#isDue && this.#needsMeasuring(moreBytes)) {
      this.#isDue = false;
      this.#measuring ??= this.#search().finally(() => {
        this.#measuring = undefined;
      });
    }
    await this.#measuring;
  }

  /** Runs a write of `bytes`, or rejects with a storage-full error if the write does not fit. */
  async within<T>(bytes: number, write: () => Promise<T>): Promise<T> {
    if (this.#usedBytes + bytes > USABLE_SHARE * this.bytes)
      throw natsStorageFullError(
        `it has about ${Math.round(this.bytes / 1_024)} KiB for resources`,
      );
    this.#writingBytes += bytes;
    try {
      return await write();
    } finally {
      this.#writingBytes -= bytes;
    }
  }

  #needsMeasuring(moreBytes: number): boolean {
    const hasOwnLimit = this.#bucket.limits.maxBytes !== Number.POSITIVE_INFINITY;
    return !hasOwnLimit && this.#usedBytes + moreBytes >= MEASURE_FROM_BYTES;
  }

  get #usedBytes(): number {
    const { latestBytes, replacedBytes } = this.#bucket.usage;
    return latestBytes + replacedBytes + this.#writingBytes;
  }

  async #search(): Promise<void> {
    // NATS removes messages that exceed a new `max_bytes`, so only try values well above the stream's size.
    const leastBytes = this.#usedBytes + Math.min(this.#usedBytes + MIB, 16 * MIB);
    let low = Math.max(leastBytes, this.#grantedBytes);
    let high = Math.max(ENOUGH_BYTES, low);
    let granted = 0;
    try {
      // Search from the top, so that any `max_bytes` that a crash leaves behind is at least half of the capacity.
      let bytes = high;
      do {
        if (await this.#isGranted(bytes)) [low, granted] = [bytes, bytes];
        else high = bytes;
        bytes = Math.ceil((low + high) / 2);
      } while (high > PRECISION * low);
    } finally {
      await this.#bucket.stream.update({ maxBytes: Number.POSITIVE_INFINITY });
    }
    this.#grantedBytes = Math.max(this.#grantedBytes, granted);
    this.isTight = this.#grantedBytes === 0;
  }

  async #isGranted(maxBytes: number): Promise<boolean> {
    try {
      await this.#bucket.stream.update({ maxBytes });
      return true;
    } catch (error) {
      if (isStorageFull(error)) return false;
      throw error;
    }
  }
}
