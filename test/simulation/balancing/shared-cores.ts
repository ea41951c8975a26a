import TinyQueue from "tinyqueue";
import type { SimTimeline } from "../timeline.ts";

interface Work {
  /** The value of `#givenMs` at which this work is complete. */
  readonly endsAt: number;
  readonly done: () => void;
  isCancelled: boolean;
}

export interface SimCpu {
  /** The relative speed, where 1 is normal. */
  speed: number;
  /**
   * Runs work that takes `demandMs` on an idle core of speed 1.
   * @returns a function that cancels the work
   */
  run(demandMs: number, done: () => void): () => void;
}

export class SharedCores implements SimCpu {
  readonly #timeline: SimTimeline;
  readonly #count: number;
  #speed: number;
  /** The CPU time that a request running since the start would have received. */
  #givenMs = 0;
  #givenAtMs: number;
  #running = 0;
  readonly #works = new TinyQueue<Work>([], (a, b) => a.endsAt - b.endsAt);
  #cancelNext: () => void = () => {};

  constructor(timeline: SimTimeline, count: number, speed: number) {
    this.#timeline = timeline;
    this.#count = count;
    this.#speed = speed;
    this.#givenAtMs = timeline.nowMs;
  }

  get speed(): number {
    return this.#speed;
  }

  set speed(speed: number) {
    this.#give();
    this.#speed = speed;
    this.#waitForNext();
  }

  run(demandMs: number, done: () => void): () => void {
    this.#give();
    const work = { endsAt: this.#givenMs + demandMs, done, isCancelled: false };
    this.#works.push(work);
    this.#running += 1;
    this.#waitForNext();
    return () => {
      this.#give();
      work.isCancelled = true;
      this.#running -= 1;
      this.#waitForNext();
    };
  }

  /** The CPU milliseconds that each running request receives per elapsed millisecond. */
  get #rate(): number {
    return this.#speed * Math.min(1, this.#count / this.#running);
  }

  #give(): void {
    const { nowMs } = this.#timeline;
    if (this.#running > 0) this.#givenMs += (nowMs - this.#givenAtMs) * this.#rate;
    this.#givenAtMs = nowMs;
  }

  #waitForNext(): void {
    this.#cancelNext();
    while (this.#works.peek()?.isCancelled === true) this.#works.pop();
    const next = this.#works.peek();
    if (next === undefined) return;
    this.#cancelNext = this.#timeline.after((next.endsAt - this.#givenMs) / this.#rate, () => {
      this.#give();
      this.#works.pop();
      this.#running -= 1;
      this.#waitForNext();
      next.done();
    });
  }
}
