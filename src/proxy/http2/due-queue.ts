/** The fields that only the queue may write. They are stored in the item, so that queueing allocates nothing. */
export interface QueuedTimeout {
  /** Infinite while the item is not queued. */
  dueTick: number;
  /** The position in the queue; -1 while the item is not queued. */
  queueIndex: number;
}

/** A binary heap of timeouts, the earliest first. */
export class DueQueue<Item extends QueuedTimeout> {
  /** The array keeps its length, because shrinking and growing it for each request would allocate. */
  readonly #items: (Item | undefined)[] = [];
  #size = 0;

  /** Infinite if the queue is empty. */
  get firstTick(): number {
    return this.#items[0]?.dueTick ?? Number.POSITIVE_INFINITY;
  }

  /** Adds or moves an item. An infinite tick removes it. */
  move(item: Item, tick: number): void {
    const at = item.queueIndex;
    item.dueTick = tick;
    if (tick !== Number.POSITIVE_INFINITY) {
      this.#settle(item, at < 0 ? this.#size++ : at);
      return;
    }
    if (at < 0) return;
    item.queueIndex = -1;
    const last = this.#items[--this.#size];
    this.#items[this.#size] = undefined;
    if (last !== undefined && last !== item) this.#settle(last, at);
  }

  /** Removes and returns the earliest item, if it is due. */
  takeDue(tick: number): Item | undefined {
    const first = this.#items[0];
    if (first === undefined || first.dueTick > tick) return undefined;
    this.move(first, Number.POSITIVE_INFINITY);
    return first;
  }

  /** Puts an item into the gap at `gap`, or wherever the order requires. */
  #settle(item: Item, gap: number): void {
    let at = gap;
    while (at > 0) {
      const parent = this.#items[(at - 1) >> 1];
      if (parent === undefined || parent.dueTick <= item.dueTick) break;
      at = this.#put(parent, at);
    }
    let child = this.#earlierChild(at);
    while (child !== undefined && child.dueTick < item.dueTick) {
      at = this.#put(child, at);
      child = this.#earlierChild(at);
    }
    this.#put(item, at);
  }

  #earlierChild(at: number): Item | undefined {
    const first = 2 * at + 1;
    if (first >= this.#size) return undefined;
    const left = this.#items[first];
    const right = first + 1 < this.#size ? this.#items[first + 1] : undefined;
    return left !== undefined && right !== undefined && right.dueTick < left.dueTick ? right : left;
  }

  /** @returns the item's former position */
  #put(item: Item, at: number): number {
    const former = item.queueIndex;
    item.queueIndex = at;
    this.#items[at] = item;
    return former;
  }
}
