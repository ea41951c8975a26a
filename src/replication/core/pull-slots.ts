/**
 * The limit on concurrent pulls. With two, one slow peer cannot block all pulls, and a returning replica is not
 * flooded.
 */
export const MAX_PULLS = 2;

/** Limits the concurrent pulls of one replica, over all origins. */
export class PullSlots {
  readonly #limit: number;
  #taken = 0;

  constructor(limit = MAX_PULLS) {
    this.#limit = limit;
  }

  take(): boolean {
    if (this.#taken >= this.#limit) return false;
    this.#taken++;
    return true;
  }

  release(): void {
    this.#taken--;
  }
}
