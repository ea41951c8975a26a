import { AttemptCounter, type AttemptCounts } from "./attempt-counter.ts";
import { percentilesOf } from "./latency-histogram.ts";
import type { Period } from "./traffic-report.ts";

export interface TrafficPoint {
  /** The start of the step, on the clock that is passed to `add`. */
  readonly atMs: number;
  /** `undefined` for a gap: the reports of this step were late or lost. */
  readonly perSecond: number | undefined;
  /** The share of failed requests, from 0 to 1; 0 without requests. */
  readonly failedShare: number;
  /** `undefined` without requests; infinite beyond the last bucket. */
  readonly p50Ms: number | undefined;
  readonly p99Ms: number | undefined;
}

/** The values stored per step: ended requests, failed requests, p50, p99, and requests that were reported too late. */
const FIELDS = 5;
const MISSING = 4;

/** A step is a gap if it lacks more than this share of its requests, so that one late caller of many erases no chart. */
const MAX_MISSING_SHARE = 0.2;

/** A time series of recent traffic in fixed-length steps. Idle steps cost only their slot in the ring buffer. */
export class TrafficSeries {
  readonly stepMs: number;
  readonly #length: number;
  /** A ring: the step that begins at `n * stepMs` is at `n % length`. */
  readonly #steps: Float32Array;
  #open = new AttemptCounter();
  /** Number of the step that `#open` counts; -1 before the first one. */
  #current = -1;
  /** Number of the latest step that lacks requests. */
  #lastIncomplete = -1;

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

  /** Notes that the steps of a period lack `count` requests in all; infinite if the number is unknown. */
  addMissing(count: number, { beganAgoMs, endedAgoMs }: Period, nowMs: number): void {
    this.#moveTo(nowMs);
    const [from, to] = [(nowMs - beganAgoMs) / this.stepMs, (nowMs - endedAgoMs) / this.stepMs];
    if (to <= from) return;
    const first = Math.max(0, Math.floor(from), this.#current - this.#length + 1);
    for (let step = first; step < to && step <= this.#current; step++) {
      const share = (Math.min(to, step + 1) - Math.max(from, step)) / (to - from);
      const at = this.#at(step) + MISSING;
      this.#steps[at] = (this.#steps[at] ?? 0) + count * share;
      this.#lastIncomplete = Math.max(this.#lastIncomplete, step);
    }
  }

  /** Returns the time after `fromMs` of which nothing is known. A step that `fromMs` touches does not count. */
  unknownMs(fromMs: number, nowMs: number): number {
    const first = Math.max(0, Math.floor(fromMs / this.stepMs) + 1);
    if (first > this.#lastIncomplete) return 0;
    this.#moveTo(nowMs);
    let count = 0;
    for (let step = first; step <= this.#lastIncomplete; step++) {
      const ended = step === this.#current ? this.#open.ended : this.#steps[this.#at(step)];
      if (ended === 0 && this.#steps[this.#at(step) + MISSING] !== 0) count += 1;
    }
    return count * this.stepMs;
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
    for (let skipped = first; skipped <= step; skipped++) this.#write(skipped, 0, 0, 0, 0, 0);
    this.#current = step;
  }

  #close(step: number): void {
    const sum = this.#open;
    if (sum.ended === 0) return;
    const { p50Ms = 0, p99Ms = 0 } = percentilesOf(sum);
    this.#write(step, sum.ended, sum.failed, p50Ms, p99Ms);
    this.#open = new AttemptCounter();
  }

  #write(step: number, ...fields: number[]): void {
    this.#steps.set(fields, this.#at(step));
  }

  #at(step: number): number {
    return (step % this.#length) * FIELDS;
  }

  #point(step: number): TrafficPoint {
    const fields = this.#steps.subarray(this.#at(step), this.#at(step) + FIELDS);
    const [ended = 0, failed = 0, p50 = 0, p99 = 0, missing = 0] = fields;
    // Known failures stay visible, because callers are most likely to be cut off during an incident.
    const isGap = failed === 0 && missing > MAX_MISSING_SHARE * ended;
    return {
      atMs: step * this.stepMs,
      perSecond: isGap ? undefined : (ended * 1_000) / this.stepMs,
      failedShare: ended === 0 ? 0 : failed / ended,
      p50Ms: p50 === 0 ? undefined : p50,
      p99Ms: p99 === 0 ? undefined : p99,
    };
  }
}
