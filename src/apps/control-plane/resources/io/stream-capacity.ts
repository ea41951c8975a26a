import { MAX_TOTAL_BYTES } from "../../../../core/resources/resource.ts";
import { isStorageFull, noRoom } from "../../../../io/nats/jetstream-trouble.ts";
import type { NatsBucket } from "./nats-bucket.ts";

const MIB = 2 ** 20;

/** Holds the largest mesh and its history, with a margin. */
const ENOUGH_BYTES = 3 * MAX_TOTAL_BYTES;

/** Most meshes stay below this, and never ask. */
const MEASURE_FROM_BYTES = 64 * 1024;

/** The rest is for deletions, the leader's lease, and what other replicas write at the same time. */
const USABLE_SHARE = 0.9;

/** The search ends within this ratio of the truth. */
const PRECISION = 1.05;

/**
 * How much the stream may hold. A NATS cluster whose servers are over their limit elects no leader, so nothing can
 * be removed any more: the limit must be known before it is reached. NATS does not tell it, but refuses to give a
 * stream a `max_bytes` beyond it.
 */
export class StreamCapacity {
  /** NATS refused even the least size that can be tried without danger. */
  isTight = false;
  readonly #bucket: NatsBucket;
  /** 0 while it is not known. */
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

  /** Has the next `measure` ask again if there is no answer yet. @param mayHaveGrown also if it was too little */
  doubt(mayHaveGrown: boolean): void {
    if (this.#grantedBytes === 0 || (mayHaveGrown && this.#grantedBytes < ENOUGH_BYTES))
      this.#isDue = true;
  }

  /** Asks NATS once, when the stream is large enough to matter. @param moreBytes are about to be written */
  async measure(moreBytes: number): Promise<void> {
    const hasOwnLimit = this.#bucket.limits.maxBytes !== Number.POSITIVE_INFINITY;
    if (this.#isDue && !hasOwnLimit && this.#usedBytes + moreBytes >= MEASURE_FROM_BYTES) {
      this.#isDue = false;
      this.#measuring ??= this.#search().finally(() => {
        this.#measuring = undefined;
      });
    }
    await this.#measuring;
  }

  /** Runs a write of this size. Rejects as a full NATS would when it does not fit. */
  async within<T>(bytes: number, write: () => Promise<T>): Promise<T> {
    if (this.#usedBytes + bytes > USABLE_SHARE * this.bytes)
      throw noRoom(`it has about ${Math.round(this.bytes / 1_024)} KiB for resources`);
    this.#writingBytes += bytes;
    try {
      return await write();
    } finally {
      this.#writingBytes -= bytes;
    }
  }

  get #usedBytes(): number {
    const { latestBytes, replacedBytes } = this.#bucket.usage;
    return latestBytes + replacedBytes + this.#writingBytes;
  }

  async #search(): Promise<void> {
    // NATS removes what exceeds a new `max_bytes`, so no attempt comes near what the stream holds.
    const leastBytes = this.#usedBytes + Math.min(this.#usedBytes + MIB, 16 * MIB);
    let low = Math.max(leastBytes, this.#grantedBytes);
    let high = Math.max(ENOUGH_BYTES, low);
    let granted = 0;
    try {
      // From above, so that a size that stays behind after a crash is more than half of the truth.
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
