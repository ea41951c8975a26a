/** Cost that a peer may cause at once, and per second. */
const BURST = 10_000;
const EACH_SECOND = 1_000;

/** Each finished request covers the cost of the pings and window updates around it. */
const EARNED_BY_REQUEST = 20;

/** The same for each piece of a body, in either direction: grpc-go answers one with a ping and two small window updates. */
const EARNED_BY_DATA = 4;

/**
 * Cost of a stream that is reset before its response, which is cheap for the sender only. Clients with short
 * deadlines reset many streams, but not nearly all.
 */
export const COST_OF_RESET = 30;

export const FLOOD = "too many useless frames: pings, settings, empty frames, or reset streams";

/** Weighs a client's frames without any progress against its useful work. */
export class FloodGuard {
  #left = BURST;

  /** Counts a useless frame, or an event of the given cost. @returns `false` above the limit. */
  spend(cost = 1): boolean {
    this.#left -= cost;
    return this.#left >= 0;
  }

  /** Counts a finished request or response. */
  earn(): void {
    this.#left = Math.min(BURST, this.#left + EARNED_BY_REQUEST);
  }

  /** Counts a piece of a body. A stream may last for days, and finish nothing meanwhile. */
  earnByData(): void {
    this.#left = Math.min(BURST, this.#left + EARNED_BY_DATA);
  }

  secondPassed(): void {
    this.#left = Math.min(BURST, this.#left + EACH_SECOND);
  }
}
