/** The flood allowance: its maximum, and its refill per second. */
const BURST = 10_000;
const EACH_SECOND = 1_000;

/** The flood allowance that a finished request earns, to cover the pings and window updates that accompany it. */
const EARNED_BY_REQUEST = 20;

/** The flood allowance earned per data chunk, sent or received. grpc-go answers each with a ping and two window updates. */
const EARNED_BY_DATA = 4;

/**
 * The flood cost of a stream that is reset before its response: cheap for the client, but expensive for the agent.
 * Clients with short deadlines stay within the limit, because many of their streams still finish.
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

  /** Adds allowance for a data chunk, because a stream may last for days without finishing a request. */
  earnByData(): void {
    this.#left = Math.min(BURST, this.#left + EARNED_BY_DATA);
  }

  secondPassed(): void {
    this.#left = Math.min(BURST, this.#left + EACH_SECOND);
  }
}
