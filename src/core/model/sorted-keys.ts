/** After this many changes without a read, sorting anew is cheaper than moving the array's tail for each. */
const MAX_EDITS = 256;

/** The keys of a collection in order, for reading it in pages. It costs nothing until the first read, and little between pages. */
export class SortedKeys {
  readonly #all: () => Iterable<string>;
  #keys: string[] | undefined;
  #edits = 0;

  constructor(all: () => Iterable<string>) {
    this.#all = all;
  }

  /** @param key was not in the collection */
  added(key: string): void {
    const keys = this.#edited();
    keys?.splice(firstAfter(keys, key), 0, key);
  }

  /** @param key was in the collection */
  deleted(key: string): void {
    const keys = this.#edited();
    keys?.splice(firstAfter(keys, key) - 1, 1);
  }

  /** The greater keys, ascending. The collection must not change meanwhile. */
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

/** A map that can also be read in the order of its keys. */
export class SortedMap<Key extends string, Value> extends Map<Key, Value> {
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
