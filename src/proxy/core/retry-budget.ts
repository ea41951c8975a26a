/**
 * Limits retries to a share of requests, so that retries cannot multiply an outage.
 * Source: Finagle, RetryBudget.scala.
 */

export interface RetryBudgetOptions {
  /** Retries allowed per 100 requests of the last `ttlMs`. */
  readonly percent: number;
  /** Retries allowed each second whatever the traffic, so that a quiet service can retry too. */
  readonly minPerSecond: number;
  /** How long a request counts towards the budget. */
  readonly ttlMs: number;
}

/**
 * A 20 % budget covers the failure of one endpoint in five. It caps the extra load of a full outage at 20 %, plus
 * `minPerSecond`.
 */
export const DEFAULT_RETRY_BUDGET: RetryBudgetOptions = {
  percent: 20,
  minPerSecond: 10,
  ttlMs: 10_000,
};

/** The number of time slices in the sliding window. The resulting error of 10 % is acceptable for a budget. */
const SLICES = 10;

/** A retry budget. Each request earns part of a retry, and each retry spends one. Earnings expire after `ttlMs`. */
export class RetryBudget {
  #options: RetryBudgetOptions;
  readonly #sliceMs: number;
  /** The budget earned minus the budget spent in each time slice, in hundredths of a retry. */
  readonly #slices = new Float64Array(SLICES);
  #sum = 0;
  /** The index of the newest time slice; negative before the first use. */
  #newest = -1;

  constructor(options: RetryBudgetOptions = DEFAULT_RETRY_BUDGET) {
    this.#options = options;
    this.#sliceMs = options.ttlMs / SLICES;
  }

  /** Updates the rates, but keeps the existing deposits and `ttlMs`. */
  setOptions({ percent, minPerSecond }: RetryBudgetOptions): void {
    this.#options = { ...this.#options, percent, minPerSecond };
  }

  /** Counts a request: its first attempt, not its retries. */
  deposit(nowMs: number): void {
    this.#add(nowMs, this.#options.percent);
  }

  /** Withdraws one retry. @returns false when that would exceed the budget. */
  tryWithdraw(nowMs: number): boolean {
    if (this.balance(nowMs) < 1) return false;
    this.#add(nowMs, -100);
    return true;
  }

  balance(nowMs: number): number {
    this.#expire(nowMs);
    const reserve = (this.#options.minPerSecond * this.#options.ttlMs) / 1_000;
    return reserve + this.#sum / 100;
  }

  #add(nowMs: number, hundredths: number): void {
    this.#expire(nowMs);
    const index = this.#newest % SLICES;
    this.#slices[index] = (this.#slices[index] ?? 0) + hundredths;
    this.#sum += hundredths;
  }

  #expire(nowMs: number): void {
    const newest = Math.floor(nowMs / this.#sliceMs);
    if (newest <= this.#newest) return;
    const stale = Math.min(SLICES, newest - this.#newest);
    for (let i = 0; i < stale; i++) {
      const index = (newest - i) % SLICES;
      this.#sum -= this.#slices[index] ?? 0;
      this.#slices[index] = 0;
    }
    this.#newest = newest;
  }
}
