/** After a longer pause than this, the next event starts a new series. */
export const MAX_EVENT_PAUSE_MS = 90 * 60_000;

/** A series has stopped when the current pause is this many times longer than its usual pause. */
const PAUSE_FACTOR = 3;

/** The state of a series in a form that another process can continue. */
export interface EventSeries {
  readonly count: number;
  readonly sinceLastMs: number;
  readonly usualPauseMs: number;
}

/**
 * Tells a pause between events from their end. It serves faults whose repair produces no successful request, such as
 * calls to a misspelt name.
 */
export class RecurringEvent {
  /** The number of events in the current series. */
  count = 0;
  lastAtMs = Number.NEGATIVE_INFINITY;
  #longestPauseMs = 0;
  /** The second longest pause. One long pause may only separate two unrelated faults. */
  #usualPauseMs = 0;

  add(count: number, nowMs: number): void {
    if (count === 0) return;
    const pauseMs = nowMs - this.lastAtMs;
    const isNewSeries = pauseMs > MAX_EVENT_PAUSE_MS;
    const pauses = isNewSeries ? [] : [pauseMs, this.#longestPauseMs, this.#usualPauseMs];
    [this.#longestPauseMs = 0, this.#usualPauseMs = 0] = pauses.sort((a, b) => b - a);
    this.count = isNewSeries ? count : this.count + count;
    this.lastAtMs = nowMs;
  }

  series(nowMs: number): EventSeries {
    return {
      count: this.count,
      sinceLastMs: nowMs - this.lastAtMs,
      usualPauseMs: this.#usualPauseMs,
    };
  }

  /** Continues a series that began before this process started. */
  adopt({ count, sinceLastMs, usualPauseMs }: EventSeries, nowMs: number): void {
    this.count = count;
    this.lastAtMs = Math.max(this.lastAtMs, nowMs - sinceLastMs);
    this.#longestPauseMs = usualPauseMs;
    this.#usualPauseMs = usualPauseMs;
  }

  /** @param minPauseMs the shortest pause that ends a series */
  isOngoing(minPauseMs: number, nowMs: number): boolean {
    const endsAfterMs = Math.max(minPauseMs, PAUSE_FACTOR * this.#usualPauseMs);
    return nowMs - this.lastAtMs <= Math.min(endsAfterMs, MAX_EVENT_PAUSE_MS);
  }
}
