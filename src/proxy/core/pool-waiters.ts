export interface QueuedRequest {
  /** Returns true if the request has used so much of its deadline that fresher requests should go first. */
  yieldsToNewer?(): boolean;
  /** Lets the request leave the queue, because the endpoint is draining and may reject it later. */
  reconsider?(): void;
}

const LONG_WAIT_MS = 250;

/**
 * HTTP requests have no deadline, so a long wait counts as late only after `losses` long-waiting requests were
 * cancelled within `withinMs`. This mode lasts only `forMs`, because reordering causes failures that FIFO order might
 * avoid.
 */
const CONGESTION = { losses: 8, withinMs: 1_000, forMs: 5_000 };

/**
 * The queue of requests that wait for a pool's connection. Under lasting overload, FIFO order would send each request
 * just before its client gives up, and none would succeed. Late requests are therefore sent only when no other request
 * waits.
 */
export class PoolWaitQueue<Item extends QueuedRequest> {
  readonly #nowMs: () => number;
  /** The requests that are not late, with their arrival times. */
  readonly #fresh = new Map<Item, number>();
  readonly #late = new Set<Item>();
  #losses = { count: 0, sinceMs: Number.NEGATIVE_INFINITY };
  #congestedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  get size(): number {
    return this.#fresh.size + this.#late.size;
  }

  add(waiter: Item): void {
    this.#fresh.set(waiter, this.#nowMs());
  }

  delete(waiter: Item): void {
    const sinceMs = this.#fresh.get(waiter);
    if (sinceMs === undefined) return void this.#late.delete(waiter);
    this.#fresh.delete(waiter);
    const nowMs = this.#nowMs();
    if (nowMs - sinceMs < LONG_WAIT_MS) return;
    if (nowMs - this.#losses.sinceMs > CONGESTION.withinMs)
      this.#losses = { count: 0, sinceMs: nowMs };
    if (++this.#losses.count >= CONGESTION.losses)
      this.#congestedUntilMs = nowMs + CONGESTION.forMs;
  }

  takeNext(): Item | undefined {
    if (this.size === 0) return undefined;
    const nowMs = this.#nowMs();
    const limitMs = nowMs < this.#congestedUntilMs ? LONG_WAIT_MS : Number.POSITIVE_INFINITY;
    for (const [waiter, sinceMs] of this.#fresh) {
      this.#fresh.delete(waiter);
      if (!waiter.yieldsToNewer?.() && nowMs - sinceMs < limitMs) return waiter;
      this.#late.add(waiter);
    }
    const [oldest] = this.#late;
    if (oldest !== undefined) this.#late.delete(oldest);
    return oldest;
  }

  reconsiderAll(): void {
    for (const waiter of [...this.#late, ...this.#fresh.keys()]) waiter.reconsider?.();
  }

  takeLate(): Item[] {
    const late = [...this.#late];
    if (late.length > 0) this.#late.clear();
    return late;
  }

  takeAll(): Item[] {
    const all = [...this.takeLate(), ...this.#fresh.keys()];
    this.#fresh.clear();
    return all;
  }
}
