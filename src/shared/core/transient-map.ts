interface Slot<Key, Value> {
  entry: readonly [Key, Value] | undefined;
}

/**
 * A map for short-lived entries, such as open connections. A long-lived `Map` keeps replacing its table in V8's old
 * generation, and each discarded table retains its entries until the next full collection. Here, the discarded tables
 * hold only empty slots. Iteration behaves as in a `Map`.
 */
export class TransientMap<Key extends object, Value> {
  readonly #byKey = new WeakMap<Key, Slot<Key, Value>>();
  readonly #slots = new Set<Slot<Key, Value>>();

  get size(): number {
    return this.#slots.size;
  }

  get(key: Key): Value | undefined {
    return this.#byKey.get(key)?.entry?.[1];
  }

  set(key: Key, value: Value): void {
    const slot = this.#byKey.get(key) ?? { entry: undefined };
    slot.entry = [key, value];
    this.#byKey.set(key, slot);
    this.#slots.add(slot);
  }

  delete(key: Key): void {
    const slot = this.#byKey.get(key);
    if (slot === undefined) return;
    slot.entry = undefined;
    this.#byKey.delete(key);
    this.#slots.delete(slot);
  }

  *keys(): Generator<Key> {
    for (const { entry } of this.#slots) if (entry) yield entry[0];
  }

  *values(): Generator<Value> {
    for (const { entry } of this.#slots) if (entry) yield entry[1];
  }
}
