const MIN_LIMIT = 32;
const GROWTH_PER_SECOND = 1.1;

/**
 * Limits the concurrent requests to an instance whose agent sheds load, so that the caller rejects the excess instead.
 * There is no limit until the first request is shed.
 */
export class ConcurrencyLimit {
  #limit = Number.POSITIVE_INFINITY;
  #wasReached = false;

  get isActive(): boolean {
    return this.#limit !== Number.POSITIVE_INFINITY;
  }

  allows(inFlight: number): boolean {
    this.#wasReached ||= inFlight >= this.#limit;
    return inFlight < this.#limit;
  }

  /** Lowers the limit, so that no new request replaces a shed request. @param inFlight includes the shed request */
  requestShed(inFlight: number): void {
    this.#limit = Math.max(MIN_LIMIT, Math.min(this.#limit, inFlight) - 1);
    this.#wasReached = true;
  }

  end(): void {
    this.#limit = Number.POSITIVE_INFINITY;
  }

  /**
   * Raises the limit to probe for more capacity if the limit was reached during the last second. Otherwise removes the
   * limit.
   */
  secondPassed(): void {
    this.#limit *= this.#wasReached ? GROWTH_PER_SECOND : Number.POSITIVE_INFINITY;
    this.#wasReached = false;
  }
}
