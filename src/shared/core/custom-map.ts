/** The base of maps that override `set`. The standard `getOrInsert` methods would insert without calling it. */
export abstract class CustomMap<Key, Value> extends Map<Key, Value> {
  override getOrInsert(key: Key, value: Value): Value {
    return this.getOrInsertComputed(key, () => value);
  }

  /** Also sets an existing entry again, so that it counts as used. */
  override getOrInsertComputed(key: Key, compute: (key: Key) => Value): Value {
    const value = this.has(key) ? (this.get(key) as Value) : compute(key);
    this.set(key, value);
    return value;
  }
}
