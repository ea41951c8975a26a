/** The minimum interval between identical messages, so that a long outage does not fill the disk with logs. */
const REPEAT_AFTER_MS = 60_000;

/** Enough for all failures of a few servers. At the limit, all messages are forgotten and may repeat once. */
const MAX_KEPT = 64;

/** Suppresses repeated log messages. Remembers several, because several failing servers produce alternating ones. */
export class RepeatedLogFilter {
  readonly #reportedAtMs = new Map<string, number>();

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
