/**
 * Tracks a higher epoch that peers report for this replica's id. Either this replica's clock was set back, or another
 * process has the same id and has not been seen yet.
 */
export class NewerEpochTracker {
  readonly #waitMs: number;
  #epoch = 0;
  #sinceMs = 0;

  /** @param waitMs how long to wait for a heartbeat from another process with this id */
  constructor(waitMs: number) {
    this.#waitMs = waitMs;
  }

  heardOf(epoch: number, own: number, nowMs: number): void {
    if (epoch <= own || epoch <= this.#epoch) return;
    if (this.#epoch === 0) this.#sinceMs = nowMs;
    this.#epoch = epoch;
  }

  /** @returns a new epoch above the one that peers report, once after the wait. Peers drop lower epochs. */
  epochAbove(nowMs: number): number | undefined {
    if (this.#epoch === 0 || nowMs - this.#sinceMs < this.#waitMs) return undefined;
    const above = this.#epoch + 1;
    this.#epoch = 0;
    return above;
  }
}
