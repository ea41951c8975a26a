import { nextTick } from "node:process";
import TinyQueue from "tinyqueue";

interface Entry {
  readonly atMs: number;
  /** Ties run in the order in which they were set. */
  readonly order: number;
  task: (() => void) | undefined;
}

/**
 * Virtual time of a whole world: events in order of their time.
 */
export class Timeline {
  #entries = new TinyQueue<Entry>([], inOrder);
  #cancelsSincePurge = 0;
  #nowMs = 0;
  #order = 0;
  /** Events that ran. */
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

  /** Most timeouts are cancelled long before they are due, and would slow down the queue until then. */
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
   * Runs what is due up to that time. After each event every promise that can settle has settled, so that a run is the
   * same each time. @param afterEach called after each event; true stops.
   */
  async runUntil(untilMs: number, afterEach: () => boolean): Promise<void> {
    while (this.#runNext(untilMs)) {
      await nextTurn();
      if (afterEach()) return;
    }
    this.#nowMs = untilMs;
  }

  /** The same for events that use no promises. */
  runAtOnce(untilMs: number): void {
    while (this.#runNext(untilMs));
    this.#nowMs = untilMs;
  }

  /** @returns `false` when nothing is left */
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

/** Comes after all microtasks, and without a turn of the event loop, which costs more than most events. */
function nextTurn(): Promise<void> {
  return new Promise((resolve) => nextTick(resolve));
}

function inOrder(a: Entry, b: Entry): number {
  return a.atMs - b.atMs || a.order - b.order;
}
