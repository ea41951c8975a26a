/** The maximum number of useless frames in a burst, and the number of further frames allowed per second. */
const BURST = 10_000;
const EACH_SECOND = 1_000;

/** How many useless frames a finished request makes up for. Covers the pings and window updates of that request. */
const EARNED_BY_REQUEST = 20;

/**
 * How many useless frames each data chunk, in either direction, makes up for. grpc-go answers a chunk with a ping and
 * two window updates.
 */
const EARNED_BY_DATA = 4;

/**
 * How many useless frames a stream counts as if it is reset before its response. Such a reset is cheap for the client,
 * but expensive for the agent. Clients with short deadlines stay within the limit, as many streams still finish.
 */
export const RESET_FLOOD_COST = 30;

export const FRAME_FLOOD_MESSAGE =
  "too many useless frames: pings, settings, empty frames, or reset streams";

/** A token bucket against frame floods: useless frames drain it, and useful work and time refill it. */
export class FloodGuard {
  #left = BURST;

  /** Counts a useless frame, or an event of the given cost. @returns `false` above the limit. */
  spend(cost = 1): boolean {
    this.#left -= cost;
    return this.#left >= 0;
  }

  earn(): void {
    this.#left = Math.min(BURST, this.#left + EARNED_BY_REQUEST);
  }

  /** Allows more useless frames after a data chunk, because a stream may last for days without finishing a request. */
  earnByData(): void {
    this.#left = Math.min(BURST, this.#left + EARNED_BY_DATA);
  }

  secondPassed(): void {
    this.#left = Math.min(BURST, this.#left + EACH_SECOND);
  }
}
