/** Must be a power of two. */
const FIRST_SLOTS = 8;

/**
 * The open streams of a connection, by id. A Map would retain hundreds of MB under load: it replaces its table every
 * few insertions, and links each old table to the next. Once a table reaches V8's old generation, all streams survive
 * until a full garbage collection.
 */
export class StreamTable<Value> {
  size = 0;
  #ids = new Array<number>(FIRST_SLOTS).fill(-1);
  #values = new Array<Value | undefined>(FIRST_SLOTS).fill(undefined);
  /** Long-lived streams whose slot was taken by a later stream. */
  readonly #displaced = new Map<number, Value>();

  get(id: number): Value | undefined {
    const slot = this.#slotOf(id);
    return this.#ids[slot] === id ? this.#values[slot] : this.#displaced.get(id);
  }

  /** @param id must not be in the table yet */
  set(id: number, value: Value): void {
    if (2 * this.size >= this.#ids.length) this.#grow();
    const slot = this.#slotOf(id);
    const former = this.#values[slot];
    if (former !== undefined) this.#displaced.set(this.#ids[slot] ?? -1, former);
    this.#ids[slot] = id;
    this.#values[slot] = value;
    this.size++;
  }

  delete(id: number): void {
    const slot = this.#slotOf(id);
    if (this.#ids[slot] === id) {
      this.#ids[slot] = -1;
      this.#values[slot] = undefined;
      this.size--;
    } else if (this.#displaced.delete(id)) this.size--;
  }

  /** Yields the streams from oldest to newest, skipping streams that are deleted during the iteration. */
  *values(): Generator<Value> {
    if (this.size === 0) return;
    const ids = [...this.#displaced.keys(), ...this.#ids.filter((id) => id >= 0)];
    for (const id of ids.sort((a, b) => a - b)) {
      const value = this.get(id);
      if (value !== undefined) yield value;
    }
  }

  /** Drops the id's lowest bit, because all stream ids are odd. */
  #slotOf(id: number): number {
    return (id >>> 1) & (this.#ids.length - 1);
  }

  #grow(): void {
    const [ids, values] = [this.#ids, this.#values];
    this.#ids = new Array<number>(2 * ids.length).fill(-1);
    this.#values = new Array<Value | undefined>(2 * ids.length).fill(undefined);
    for (const [i, id] of ids.entries()) {
      if (id < 0) continue;
      this.#ids[this.#slotOf(id)] = id;
      this.#values[this.#slotOf(id)] = values[i];
    }
  }
}
