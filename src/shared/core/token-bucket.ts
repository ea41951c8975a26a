/** The bucket starts full. */
export class TokenBucket {
  #tokens = Number.POSITIVE_INFINITY;
  #filledAtMs = 0;

  /** @returns 0 if a token is available, otherwise the milliseconds until the next token */
  waitMs(perSecond: number, burst: number, nowMs: number): number {
    const added = (Math.max(0, nowMs - this.#filledAtMs) * perSecond) / 1_000;
    this.#tokens = Math.min(burst, this.#tokens + added);
    this.#filledAtMs = nowMs;
    return this.#tokens < 1 ? Math.ceil(((1 - this.#tokens) * 1_000) / perSecond) : 0;
  }

  /** Like `waitMs`, but also consumes the token if one is available. */
  take(perSecond: number, burst: number, nowMs: number): number {
    const waitMs = this.waitMs(perSecond, burst, nowMs);
    if (waitMs === 0) this.#tokens--;
    return waitMs;
  }
}
