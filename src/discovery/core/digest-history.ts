import type { EndpointSetDigest } from "../../shared/core/digest.ts";

/**
 * The number of past digests kept per service: 30 seconds at four changes a second, in 2.5 KB. An agent with an older
 * state receives a snapshot.
 */
export const MAX_PAST_DIGESTS = 128;

const SMALLEST = 8;

/**
 * The digests of a service's past versions. Version numbers differ between replicas, so an agent that switches replicas
 * is matched to a local version by its digest.
 */
export class DigestHistory {
  /** Three ring buffers, which grow on demand because most services change rarely. */
  #versions = new Float64Array(SMALLEST);
  #counts = new Uint32Array(SMALLEST);
  #sums = new BigUint64Array(SMALLEST);
  #size = 0;

  /** @param version must be higher than all versions added before */
  add(version: number, { count, sum }: EndpointSetDigest): void {
    const capacity = this.#versions.length;
    if (this.#size === capacity && capacity < MAX_PAST_DIGESTS) this.#grow(capacity * 2);
    const at = this.#size++ % this.#versions.length;
    this.#versions[at] = version;
    this.#counts[at] = count;
    this.#sums[at] = sum;
  }

  /** Returns the newest version that has the digest. */
  versionOf({ count, sum }: EndpointSetDigest): number | undefined {
    const at = this.#find((i) => this.#sums[i] === sum && this.#counts[i] === count);
    return at === undefined ? undefined : this.#versions[at];
  }

  digestAt(version: number): EndpointSetDigest | undefined {
    const at = this.#find((i) => this.#versions[i] === version);
    if (at === undefined) return undefined;
    return { count: this.#counts[at] ?? 0, sum: this.#sums[at] ?? 0n };
  }

  #find(isWanted: (at: number) => boolean): number | undefined {
    const capacity = this.#versions.length;
    const oldest = Math.max(0, this.#size - capacity);
    for (let i = this.#size - 1; i >= oldest; i--) if (isWanted(i % capacity)) return i % capacity;
    return undefined;
  }

  /** Called only before the ring buffers wrap around, so copying preserves the order. */
  #grow(capacity: number): void {
    const [versions, counts, sums] = [this.#versions, this.#counts, this.#sums];
    this.#versions = new Float64Array(capacity);
    this.#counts = new Uint32Array(capacity);
    this.#sums = new BigUint64Array(capacity);
    this.#versions.set(versions);
    this.#counts.set(counts);
    this.#sums.set(sums);
  }
}
