/** A client that half-closes only because it has finished sending does so within this time of its request. */
export const MAX_HALF_CLOSE_MS = 400;

/**
 * A client that half-closes may have left, or may be waiting for its response. The half-close is forwarded to the
 * endpoint only after this delay, within which most responses arrive.
 */
export const HALF_CLOSE_GRACE_MS = 1_000;

const TICK_MS = 100;

/** Longer delays need not be told apart, so an idle process runs no timer. */
const MAX_MEASURED_MS = MAX_HALF_CLOSE_MS + HALF_CLOSE_GRACE_MS + TICK_MS;

/**
 * Measures the delay between a request and a half-close. It counts ticks, so that a request needs no clock reading, and a
 * pause of this process does not make a prompt half-close look late.
 */
class HalfCloseClock {
  #nowMs = 0;
  #markedAtMs = 0;
  #timer: NodeJS.Timeout | undefined;

  mark(): number {
    this.#timer ??= setInterval(() => this.#tick(), TICK_MS).unref();
    this.#markedAtMs = this.#nowMs;
    return this.#nowMs;
  }

  msSince(mark: number): number {
    return this.#nowMs - mark;
  }

  #tick(): void {
    this.#nowMs += TICK_MS;
    if (this.msSince(this.#markedAtMs) < MAX_MEASURED_MS) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}

export const halfCloseClock = new HalfCloseClock();
