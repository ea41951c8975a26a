/** A request that waits for room on a connection. */
export interface Waiter {
  /** Returns true if the request has used so much of its deadline that fresher requests should go first. */
  givesWay?(): boolean;
}

/**
 * The requests that wait in a pool. In strict order of arrival, a pool under lasting overload would send each call just before its
 * deadline, and none would succeed. Late calls are therefore sent only when no other request waits.
 */
export class StreamWaiters<Item extends Waiter> {
  readonly #fresh = new Set<Item>();
  readonly #late = new Set<Item>();

  get size(): number {
    return this.#fresh.size + this.#late.size;
  }

  add(waiter: Item): void {
    this.#fresh.add(waiter);
  }

  delete(waiter: Item): void {
    if (!this.#fresh.delete(waiter)) this.#late.delete(waiter);
  }

  takeNext(): Item | undefined {
    for (const waiter of this.#fresh) {
      this.#fresh.delete(waiter);
      if (!waiter.givesWay?.()) return waiter;
      this.#late.add(waiter);
    }
    const [oldest] = this.#late;
    if (oldest !== undefined) this.#late.delete(oldest);
    return oldest;
  }

  takeLate(): Item[] {
    const late = [...this.#late];
    if (late.length > 0) this.#late.clear();
    return late;
  }

  takeAll(): Item[] {
    const all = [...this.takeLate(), ...this.#fresh];
    this.#fresh.clear();
    return all;
  }
}
