/**
 * The limit on concurrent pulls. With two, one slow peer cannot block all pulls, and a returning replica is not
 * flooded.
 */
export const MAX_PULLS = 2;

/** A load that has made no progress for this long no longer holds back a load from another peer. */
const STALLED_AFTER_MS = 2_000;

/** Limits the concurrent pulls of one replica, over all origins. Loads run one at a time, as each peer would send the same state. */
export class PullSlots {
  #taken = 0;
  #loadStallsAtMs = Number.NEGATIVE_INFINITY;

  take(isLoad: boolean, nowMs: number): boolean {
    if (this.#taken >= MAX_PULLS || (isLoad && nowMs < this.#loadStallsAtMs)) return false;
    this.#taken++;
    if (isLoad) this.loadProgressed(nowMs);
    return true;
  }

  loadProgressed(nowMs: number): void {
    this.#loadStallsAtMs = nowMs + STALLED_AFTER_MS;
  }

  release(isLoad: boolean): void {
    this.#taken--;
    if (isLoad) this.#loadStallsAtMs = Number.NEGATIVE_INFINITY;
  }
}
