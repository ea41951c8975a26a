import type { AttemptOutcome } from "../../../src/shared/core/attempt-outcome.ts";

export interface BalancingResults {
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly errorsPercent: number;
  readonly requests: number;
  /** The percentage of attempts sent to another zone. */
  readonly awayPercent: number;
}

/**
 * Collects client-side latencies. A timed-out request counts with its full duration; a fast failure only counts as an
 * error.
 */
export class LatencyCollector {
  readonly #deadlineMs: number;
  readonly #latencies: number[] = [];
  #requests = 0;
  #errors = 0;
  #sent = 0;
  #away = 0;

  constructor(deadlineMs: number) {
    this.#deadlineMs = deadlineMs;
  }

  sent(isAway: boolean): void {
    this.#sent += 1;
    if (isAway) this.#away += 1;
  }

  add(outcome: AttemptOutcome, latencyMs: number): void {
    this.#requests += 1;
    if (outcome === "failure") this.#errors += 1;
    if (outcome === "success" || latencyMs >= this.#deadlineMs) this.#latencies.push(latencyMs);
  }

  figures(): BalancingResults {
    const sorted = Float64Array.from(this.#latencies).sort();
    const at = (share: number): number => sorted[Math.floor(sorted.length * share)] ?? 0;
    const errorsPercent = (100 * this.#errors) / this.#requests;
    const awayPercent = (100 * this.#away) / this.#sent;
    const requests = this.#requests;
    return { p50Ms: at(0.5), p99Ms: at(0.99), errorsPercent, requests, awayPercent };
  }
}
