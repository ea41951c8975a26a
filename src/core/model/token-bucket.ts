/** Allows a rate, and bursts up to a size. It starts full. */
export class TokenBucket {
  #tokens = Number.POSITIVE_INFINITY;
  #filledAtMs = 0;

  /** @returns 0 when there is a token, otherwise the milliseconds until there is one */
  waitMs(perSecond: number, burst: number, nowMs: number): number {
    const added = (Math.max(0, nowMs - this.#filledAtMs) * perSecond) / 1_000;
    this.#tokens = Math.min(burst, this.#tokens + added);
    this.#filledAtMs = nowMs;
    return this.#tokens < 1 ? Math.ceil(((1 - this.#tokens) * 1_000) / perSecond) : 0;
  }

  /** As `waitMs`, and takes the token if there is one. */
  take(perSecond: number, burst: number, nowMs: number): number {
    const waitMs = this.waitMs(perSecond, burst, nowMs);
    if (waitMs === 0) this.#tokens--;
    return waitMs;
  }
}
