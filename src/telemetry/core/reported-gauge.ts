import { SlidingWindow } from "./sliding-window.ts";

const SECONDS = 5;

const WINDOW = { sliceMs: 1_000, pastSlices: SECONDS - 1, newSlice: () => ({ sum: 0 }) };

/**
 * The sum of a value that every agent reports once per second. A late report leaves one second short and adds an extra
 * report to the next second. So the gauge returns the median of the last five seconds.
 */
export class ReportedGauge {
  readonly #seconds: SlidingWindow<{ sum: number }>;

  constructor(nowMs: number) {
    // Shift the window by half a second, so that each report arrives in the middle of a one-second slice.
    this.#seconds = new SlidingWindow(WINDOW, nowMs - WINDOW.sliceMs / 2);
  }

  add(value: number, nowMs: number): void {
    this.#seconds.current(nowMs).sum += value;
  }

  value(nowMs: number): number {
    const sums = this.#seconds.slices(nowMs).map(({ sum }) => sum);
    return sums.sort((a, b) => b - a)[Math.floor(SECONDS / 2)] ?? 0;
  }
}
