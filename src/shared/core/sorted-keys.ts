import { CustomMap } from "./custom-map.ts";

/** After this many changes without a read, a full sort is cheaper than splicing the array for each change. */
const MAX_EDITS = 256;

/** A sorted index of a collection's keys, for pagination. Built at the first read, then updated incrementally. */
export class SortedKeys {
  readonly #all: () => Iterable<string>;
  #keys: string[] | undefined;
  #edits = 0;

  constructor(all: () => Iterable<string>) {
    this.#all = all;
  }

  /** @param key must not have been in the collection */
  added(key: string): void {
    const keys = this.#edited();
    keys?.splice(firstAfter(keys, key), 0, key);
  }

  /** @param key must have been in the collection */
  deleted(key: string): void {
    const keys = this.#edited();
    keys?.splice(firstAfter(keys, key) - 1, 1);
  }

  /** Yields the keys greater than `key`, in ascending order. Do not modify the collection while iterating. */
  *after(key: string): Generator<string> {
    this.#keys ??= [...this.#all()].sort();
    this.#edits = 0;
    const keys = this.#keys;
    for (let i = firstAfter(keys, key); i < keys.length; i++) yield keys[i] as string;
  }

  #edited(): string[] | undefined {
    if (++this.#edits > MAX_EDITS) this.#keys = undefined;
    return this.#keys;
  }
}

export class SortedMap<Key extends string, Value> extends CustomMap<Key, Value> {
  readonly #order = new SortedKeys(() => this.keys());

  override set(key: Key, value: Value): this {
    if (!this.has(key)) this.#order.added(key);
    return super.set(key, value);
  }

  override delete(key: Key): boolean {
    if (this.has(key)) this.#order.deleted(key);
    return super.delete(key);
  }

  *after(key: string): Generator<Value> {
    for (const next of this.#order.after(key)) yield this.get(next as Key) as Value;
  }
}

export type ReadonlySortedMap<Key extends string, Value> = ReadonlyMap<Key, Value> &
  Pick<SortedMap<Key, Value>, "after">;

function firstAfter(keys: readonly string[], key: string): number {
  let [low, high] = [0, keys.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((keys[middle] as string) <= key) low = middle + 1;
    else high = middle;
  }
  return low;
}
