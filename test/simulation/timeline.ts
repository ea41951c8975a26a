import { nextTick } from "node:process";
import TinyQueue from "tinyqueue";

interface Entry {
  readonly atMs: number;
  /** Breaks ties: events with the same time run in the order in which they were scheduled. */
  readonly order: number;
  task: (() => void) | undefined;
}

/** The simulation's virtual clock and event queue. */
export class SimTimeline {
  #entries = new TinyQueue<Entry>([], inOrder);
  #cancelsSincePurge = 0;
  #nowMs = 0;
  #order = 0;
  /** The number of events that have run. */
  eventCount = 0;

  get nowMs(): number {
    return this.#nowMs;
  }

  after(delayMs: number, task: () => void): () => void {
    const entry: Entry = {
      atMs: this.#nowMs + Math.max(0, delayMs),
      order: this.#order++,
      task,
    };
    this.#entries.push(entry);
    return () => {
      entry.task = undefined;
      if (++this.#cancelsSincePurge > this.#entries.length / 2 + 100) this.#purge();
    };
  }

  /** Removes cancelled events. Most timeouts are cancelled long before they are due, and would slow the queue. */
  #purge(): void {
    this.#cancelsSincePurge = 0;
    const waiting = this.#entries.data.filter(({ task }) => task !== undefined);
    this.#entries = new TinyQueue(waiting, inOrder);
  }

  /** Lets all promises settle. */
  async settle(): Promise<void> {
    await nextTurn();
  }

  /**
   * Runs the events that are due by `untilMs`. Promises settle after each event, which keeps runs deterministic.
   * @param afterEach called after each event; returns true to stop
   */
  async runUntil(untilMs: number, afterEach: () => boolean): Promise<void> {
    while (this.#runNext(untilMs)) {
      await nextTurn();
      if (afterEach()) return;
    }
    this.#nowMs = untilMs;
  }

  /** A synchronous `runUntil`, for events that use no promises. */
  runUntilSync(untilMs: number): void {
    while (this.#runNext(untilMs));
    this.#nowMs = untilMs;
  }

  /** @returns `false` if no event is due by `untilMs` */
  #runNext(untilMs: number): boolean {
    for (
      let next = this.#entries.peek();
      next && next.atMs <= untilMs;
      next = this.#entries.peek()
    ) {
      this.#entries.pop();
      const { task } = next;
      if (task === undefined) continue;
      this.#nowMs = next.atMs;
      this.eventCount++;
      task();
      return true;
    }
    return false;
  }
}

/** Resolves after all microtasks. Avoids a full event loop turn, which costs more than most events. */
function nextTurn(): Promise<void> {
  return new Promise((resolve) => nextTick(resolve));
}

function inOrder(a: Entry, b: Entry): number {
  return a.atMs - b.atMs || a.order - b.order;
}
