const MIN_LIMIT = 32;
const GROWTH_PER_SECOND = 1.1;

/**
 * Limits the concurrent requests to an instance whose agent sheds load, so that the caller rejects the excess instead.
 * There is no limit until the first request is shed.
 */
export class ConcurrencyLimit {
  value = Number.POSITIVE_INFINITY;
  #wasReached = false;

  get isActive(): boolean {
    return this.value !== Number.POSITIVE_INFINITY;
  }

  allows(inFlight: number): boolean {
    this.#wasReached ||= inFlight >= this.value;
    return inFlight < this.value;
  }

  /** No other request takes the place of one that was shed. @param inFlight includes that request */
  requestShed(inFlight: number): void {
    this.value = Math.max(MIN_LIMIT, Math.min(this.value, inFlight) - 1);
    this.#wasReached = true;
  }

  /** Probes for more capacity, or ends the limit after a second in which it was not needed. */
  secondPassed(): void {
    this.value *= this.#wasReached ? GROWTH_PER_SECOND : Number.POSITIVE_INFINITY;
    this.#wasReached = false;
  }
}
