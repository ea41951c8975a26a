import { hash32 } from "./hash.ts";
import { SortedKeys } from "./sorted-keys.ts";

interface Identified {
  readonly id: string;
}

/** The minimum capacity. Must be a power of two. */
const SMALLEST = 8;

/**
 * An open-addressing hash table keyed by each value's `id`, for thousands of entries where most lookups miss. Unlike a
 * Map, which compares strings scattered over the heap, it stores the hashes contiguously, in half the memory. A
 * deliberate collision costs only one comparison with the adjacent hash.
 */
export class IdMap<Value extends Identified> {
  /** 0 marks a free slot. A hash without a value marks a deleted entry. */
  #hashes = new Int32Array(SMALLEST);
  #values: (Value | undefined)[] = new Array<Value | undefined>(SMALLEST).fill(undefined);
  #used = 0;
  #size = 0;
  #order: SortedKeys | undefined;

  get size(): number {
    return this.#size;
  }

  get(id: string): Value | undefined {
    return this.#values[this.#find(id, hashOf(id))];
  }

  /** Adds the value, or replaces the one with the same id. @returns the replaced value. */
  set(value: Value): Value | undefined {
    const { id } = value;
    const hash = hashOf(id);
    const slot = this.#find(id, hash);
    const former = this.#values[slot];
    this.#values[slot] = value;
    if (former !== undefined) return former;
    this.#hashes[slot] = hash;
    this.#size++;
    this.#order?.added(id);
    // A quarter of the slots stays free, which keeps probe sequences short.
    if (++this.#used * 4 > this.#hashes.length * 3) this.#rebuild();
    return undefined;
  }

  delete(id: string): boolean {
    const slot = this.#find(id, hashOf(id));
    if (this.#values[slot] === undefined) return false;
    this.#values[slot] = undefined;
    this.#size--;
    this.#order?.deleted(id);
    return true;
  }

  any(): Value | undefined {
    return this.#values.find((value) => value !== undefined);
  }

  /** Returns a new array of the values, in no particular order. */
  values(): Value[] {
    return this.#values.filter((value) => value !== undefined);
  }

  /** Yields the values with ids greater than `id`, in ascending order. Do not modify the map while iterating. */
  *after(id: string): Generator<Value> {
    this.#order ??= new SortedKeys(() => this.values().map((value) => value.id));
    for (const next of this.#order.after(id)) yield this.get(next) as Value;
  }

  /** Returns the slot that holds the id, or the free slot where it would be inserted. */
  #find(id: string, hash: number): number {
    const mask = this.#hashes.length - 1;
    let slot = hash & mask;
    for (; this.#hashes[slot] !== 0; slot = (slot + 1) & mask) {
      if (this.#hashes[slot] === hash && this.#values[slot]?.id === id) break;
    }
    return slot;
  }

  /** Resizes to at least twice the current size and drops deleted entries. Reuses the stored hashes. */
  #rebuild(): void {
    const [hashes, values] = [this.#hashes, this.#values];
    let length = SMALLEST;
    while (length < this.#size * 2) length *= 2;
    this.#hashes = new Int32Array(length);
    this.#values = new Array<Value | undefined>(length).fill(undefined);
    this.#used = this.#size;
    for (let i = 0; i < hashes.length; i++) {
      const value = values[i];
      if (value !== undefined) this.#insert(hashes[i] ?? 0, value);
    }
  }

  #insert(hash: number, value: Value): void {
    const mask = this.#hashes.length - 1;
    let slot = hash & mask;
    while (this.#hashes[slot] !== 0) slot = (slot + 1) & mask;
    this.#hashes[slot] = hash;
    this.#values[slot] = value;
  }
}

/** Returns a non-zero hash, because 0 marks a free slot. */
function hashOf(id: string): number {
  return hash32(id) | 0 || 1;
}
