/** An outage of hours must not fill a disk with repeated log lines. */
const REPEAT_AFTER_MS = 60_000;

/** Enough for all failures of a few servers. When full, the memory is cleared and messages repeat once. */
const MAX_KEPT = 64;

/**
 * Remembers recently reported messages. Comparing with only the last one is not enough, because attempts at
 * several failing servers alternate between messages.
 */
export class RepeatedMessages {
  readonly #reportedAtMs = new Map<string, number>();

  /** True when the message should be reported now. */
  isDue(message: string, nowMs: number): boolean {
    const reportedAtMs = this.#reportedAtMs.get(message);
    if (reportedAtMs !== undefined && nowMs - reportedAtMs < REPEAT_AFTER_MS) return false;
    if (this.#reportedAtMs.size >= MAX_KEPT) this.#reportedAtMs.clear();
    this.#reportedAtMs.set(message, nowMs);
    return true;
  }

  /** Call after a recovery, so that the next failure is reported at once. */
  forget(): void {
    this.#reportedAtMs.clear();
  }
}
