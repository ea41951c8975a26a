/** The event loop must be busy for this long to count as saturated. A shorter busy period is only a burst. */
const PERIOD_MS = 5_000;

const MAX_IDLE_SHARE = 0.1;

/**
 * Detects that the event loop is almost never idle. Queue lengths do not show this when callers limit their
 * connections, because the backlog then builds up in the callers.
 */
export class SaturationDetector {
  readonly #idleMs: () => number;
  #start: { readonly atMs: number; readonly idleMs: number } | undefined;

  /** @param idleMs returns the total time for which the event loop has waited for events */
  constructor(idleMs: () => number) {
    this.#idleMs = idleMs;
  }

  /** Returns true at the end of each saturated period. */
  observe(nowMs: number): boolean {
    const start = this.#start;
    if (start !== undefined && nowMs - start.atMs < PERIOD_MS) return false;
    const idleMs = this.#idleMs();
    this.#start = { atMs: nowMs, idleMs };
    return start !== undefined && idleMs - start.idleMs < MAX_IDLE_SHARE * (nowMs - start.atMs);
  }
}
