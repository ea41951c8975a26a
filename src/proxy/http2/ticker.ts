/** Resolution of timeouts. A timer per stream would cost more than the rest of the stream. */
export const TICK_MS = 25;

export interface TickListener {
  /** @returns `false` to get no more ticks. */
  ticked(tick: number): boolean;
}

/** One timer for all streams of a process. Runs only while there are streams. */
class Ticker {
  now = 0;
  readonly #users = new Set<TickListener>();
  #timer: NodeJS.Timeout | undefined;

  /** The first tick at which `delayMs` have certainly passed. */
  after(delayMs: number): number {
    return this.now + Math.ceil(delayMs / TICK_MS) + 1;
  }

  add(user: TickListener): void {
    this.#users.add(user);
    this.#timer ??= setInterval(() => this.#tick(), TICK_MS);
  }

  #tick(): void {
    this.now++;
    for (const user of this.#users) if (!user.ticked(this.now)) this.#users.delete(user);
    if (this.#users.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}

export const ticker = new Ticker();
