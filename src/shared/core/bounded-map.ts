import { CustomMap } from "./custom-map.ts";

/** A map that drops the entry that was set longest ago when it grows beyond its limit. Iteration begins with that entry. */
export class BoundedMap<Key, Value> extends CustomMap<Key, Value> {
  readonly #limit: number;

  constructor(limit: number) {
    super();
    this.#limit = limit;
  }

  /** Makes the entry the newest. A loop over the map therefore meets an entry again if it sets that entry. */
  override set(key: Key, value: Value): this {
    this.delete(key);
    super.set(key, value);
    if (this.size > this.#limit) this.delete(this.keys().next().value as Key);
    return this;
  }
}
