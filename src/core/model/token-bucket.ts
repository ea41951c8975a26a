/** Allows a rate, and bursts up to a size. It starts full. */
export class TokenBucket {
  #tokens = Number.POSITIVE_INFINITY;
  #filledAtMs = 0;

  /** @returns 0 when a token was taken, otherwise the milliseconds until there is one */
  take(perSecond: number, burst: number, nowMs: number): number {
    const added = (Math.max(0, nowMs - this.#filledAtMs) * perSecond) / 1_000;
    this.#tokens = Math.min(burst, this.#tokens + added);
    this.#filledAtMs = nowMs;
    if (this.#tokens < 1) return Math.ceil(((1 - this.#tokens) * 1_000) / perSecond);
    this.#tokens--;
    return 0;
  }
}
