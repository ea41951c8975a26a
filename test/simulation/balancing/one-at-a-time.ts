import type { SimTimeline } from "../timeline.ts";
import type { SimCpu } from "./shared-cores.ts";

interface Work {
  readonly demandMs: number;
  readonly done: () => void;
}

/** A server that works on one request at a time, in order of arrival, as Node and Python do. */
export class SerialCore implements SimCpu {
  /** The relative speed. A change applies from the next request on. */
  speed: number;
  readonly #timeline: SimTimeline;
  /** The pending work in order of arrival. The first item is running. */
  readonly #queue: Work[] = [];
  #cancelRunning: () => void = () => {};

  constructor(timeline: SimTimeline, speed: number) {
    this.#timeline = timeline;
    this.speed = speed;
  }

  run(demandMs: number, done: () => void): () => void {
    const work = { demandMs, done };
    if (this.#queue.push(work) === 1) this.#startNext();
    return () => this.#remove(work);
  }

  #remove(work: Work): void {
    const index = this.#queue.indexOf(work);
    if (index < 0) return;
    this.#queue.splice(index, 1);
    if (index === 0) this.#startNext();
  }

  #startNext(): void {
    this.#cancelRunning();
    const [work] = this.#queue;
    if (work === undefined) return;
    this.#cancelRunning = this.#timeline.after(work.demandMs / this.speed, () => {
      this.#remove(work);
      work.done();
    });
  }
}
