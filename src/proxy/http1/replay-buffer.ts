/**
 * The longest body that is kept for a retry. Most POST bodies between services are smaller, and 10,000 bodies of this
 * size fit in memory.
 */
export const MAX_REPLAYED_BYTES = 64 * 1024;

/** The number of pooled buffers: 4 MiB, enough for 64 concurrent uploads. */
const MAX_SPARE_BUFFERS = 64;

const NOTHING = Buffer.alloc(0);

/** Pooled buffers of `MAX_REPLAYED_BYTES` each. Allocating one per upload would load the garbage collector. */
const spare: Buffer[] = [];

/** A copy of a request's body, as far as it has arrived. */
export class ReplayBuffer {
  length = 0;
  #buffer: Buffer = NOTHING;

  /** A view of the body, valid until the next `add` or `clear`. */
  get bytes(): Buffer {
    return this.length === this.#buffer.length
      ? this.#buffer
      : this.#buffer.subarray(0, this.length);
  }

  add(part: Buffer): void {
    const { length } = this;
    const needed = length + part.length;
    if (needed > this.#buffer.length) {
      const larger = bufferFor(needed, 2 * length);
      this.#buffer.copy(larger, 0, 0, length);
      this.clear();
      this.#buffer = larger;
    }
    this.#buffer.set(part, length);
    this.length = needed;
  }

  clear(): void {
    if (this.#buffer.length === MAX_REPLAYED_BYTES && spare.length < MAX_SPARE_BUFFERS)
      spare.push(this.#buffer);
    this.#buffer = NOTHING;
    this.length = 0;
  }
}

function bufferFor(neededBytes: number, wantedBytes: number): Buffer {
  const size = Math.max(neededBytes, wantedBytes);
  if (size <= MAX_REPLAYED_BYTES / 2 || neededBytes > MAX_REPLAYED_BYTES)
    return Buffer.allocUnsafe(size);
  return spare.pop() ?? Buffer.allocUnsafeSlow(MAX_REPLAYED_BYTES);
}
