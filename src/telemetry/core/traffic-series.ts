import { AttemptCounter, type AttemptCounts } from "./attempt-counter.ts";
import { percentilesOf } from "./latency-histogram.ts";

export interface TrafficPoint {
  /** The start of the step, on the clock that is passed to `add`. */
  readonly atMs: number;
  readonly perSecond: number;
  /** The share of failed requests, from 0 to 1; 0 without requests. */
  readonly failedShare: number;
  /** `undefined` without requests; infinite beyond the last bucket. */
  readonly p50Ms: number | undefined;
  readonly p99Ms: number | undefined;
}

/** The values stored per step: ended requests, failed requests, p50 and p99. */
const FIELDS = 4;

/** A time series of recent traffic in fixed-length steps. Idle steps cost only their slot in the ring buffer. */
export class TrafficSeries {
  readonly stepMs: number;
  readonly #length: number;
  /** A ring: the step that begins at `n * stepMs` is at `n % length`. */
  readonly #steps: Float32Array;
  #open = new AttemptCounter();
  /** Number of the step that `#open` counts; -1 before the first one. */
  #current = -1;

  constructor(stepMs: number, length: number) {
    this.stepMs = stepMs;
    this.#length = length;
    this.#steps = new Float32Array(length * FIELDS);
  }

  /** @param nowMs must not decrease between calls */
  add(counts: AttemptCounts, nowMs: number): void {
    this.#moveTo(nowMs);
    this.#open.add(counts);
  }

  /** The complete steps, the oldest first. */
  points(nowMs: number): TrafficPoint[] {
    this.#moveTo(nowMs);
    const points: TrafficPoint[] = [];
    for (let step = Math.max(0, this.#current - this.#length + 1); step < this.#current; step++) {
      points.push(this.#point(step));
    }
    return points;
  }

  #moveTo(nowMs: number): void {
    const step = Math.floor(nowMs / this.stepMs);
    if (this.#current === step) return;
    if (this.#current >= 0) this.#close(this.#current);
    const first = Math.max(this.#current + 1, step - this.#length + 1);
    for (let skipped = first; skipped <= step; skipped++) this.#write(skipped, 0, 0, 0, 0);
    this.#current = step;
  }

  #close(step: number): void {
    const sum = this.#open;
    if (sum.ended === 0) return;
    const { p50Ms = 0, p99Ms = 0 } = percentilesOf(sum);
    this.#write(step, sum.ended, sum.failed, p50Ms, p99Ms);
    this.#open = new AttemptCounter();
  }

  #write(step: number, ...fields: [number, number, number, number]): void {
    this.#steps.set(fields, (step % this.#length) * FIELDS);
  }

  #point(step: number): TrafficPoint {
    const at = (step % this.#length) * FIELDS;
    const [ended = 0, failed = 0, p50 = 0, p99 = 0] = this.#steps.subarray(at, at + FIELDS);
    return {
      atMs: step * this.stepMs,
      perSecond: (ended * 1_000) / this.stepMs,
      failedShare: ended === 0 ? 0 : failed / ended,
      p50Ms: p50 === 0 ? undefined : p50,
      p99Ms: p99 === 0 ? undefined : p99,
    };
  }
}
