/** The agents' reports can be this late, so a shorter silence proves neither that traffic has stopped nor that no request failed. */
export const REPORT_DELAY_MS = 5_000;

/** The longest tolerated gap between responses, as a share of the step time, so long steps allow sparse traffic. */
const GAP_SHARE = 0.25;

/** Measures a step by the time in which the new version answered requests, because an idle version proves nothing. */
export class StepTimer {
  readonly #maxGapMs: number;
  #leftMs: number;
  #answeredAtMs: number;

  constructor(stepTimeMs: number, nowMs: number) {
    this.#maxGapMs = Math.max(REPORT_DELAY_MS, GAP_SHARE * stepTimeMs);
    this.#leftMs = stepTimeMs;
    this.#answeredAtMs = nowMs;
  }

  /** The remaining time for which the new version must answer requests. */
  get leftMs(): number {
    return Math.max(0, this.#leftMs);
  }

  answered(nowMs: number): void {
    this.#leftMs -= Math.min(nowMs - this.#answeredAtMs, this.#maxGapMs);
    this.#answeredAtMs = nowMs;
  }

  /** Leaves out a period in which no report was read. */
  skip(pausedMs: number): void {
    this.#answeredAtMs += pausedMs;
  }

  hasStopped(nowMs: number): boolean {
    return nowMs - this.#answeredAtMs > this.#maxGapMs;
  }
}
