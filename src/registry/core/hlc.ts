/**
 * Hybrid logical clock: wall milliseconds x 1,024 + a counter, in one safe integer (until the
 * year 2248). Orders registrations of different processes; never used for timers.
 * Source: Kulkarni et al., "Logical Physical Clocks", 2014.
 */
const TICKS_PER_MS = 1024;

/** The start of 2023, long before the first release. Earlier timestamps are invalid. */
const EARLIEST_HLC = 1_672_531_200_000 * TICKS_PER_MS;

/** A peer's timestamp that is further ahead than this comes from a wrong clock, and is not adopted. */
const MAX_AHEAD_MS = 5_000;

/** Returns the next timestamp, which is after `last` and not before the wall clock. */
export function nextHlc(last: number, wallMs: number): number {
  return Math.max(last + 1, Math.floor(wallMs) * TICKS_PER_MS);
}

export class HybridClock {
  #last = 0;

  /** The latest timestamp that was issued here or received from a peer. */
  get last(): number {
    return this.#last;
  }

  advance(hlc: number): void {
    this.#last = Math.max(this.#last, hlc);
  }

  /** Resets the clock if it is far ahead of wall time. A new process still gets a later time than the one it replaces. */
  rewind(wallMs: number): void {
    if (hlcWallMs(this.#last) > wallMs + MAX_AHEAD_MS) this.#last = hlcAt(wallMs);
  }

  tick(wallMs: number): number {
    this.#last = nextHlc(this.#last, wallMs);
    return this.#last;
  }

  /**
   * Whether a peer's timestamp is plausible: at most 5 s ahead of the wall clock, or of the latest accepted
   * timestamp, because the wall clock may have been set back since.
   */
  isPlausible(hlc: number, wallMs: number): boolean {
    const ownMs = Math.max(wallMs, hlcWallMs(this.#last));
    return Number.isSafeInteger(hlc) && hlc > 0 && hlcWallMs(hlc) <= ownMs + MAX_AHEAD_MS;
  }

  /** Validates and adopts a timestamp from a client. Returns `undefined` if no replica can have issued it. */
  accepted(claimed: number | undefined, wallMs: number): number | undefined {
    if (claimed === undefined || !this.isPlausible(claimed, wallMs)) return undefined;
    if (claimed < EARLIEST_HLC) return undefined;
    this.advance(claimed);
    return claimed;
  }
}

export function hlcAt(wallMs: number): number {
  return Math.floor(wallMs) * TICKS_PER_MS;
}

/** Returns a timestamp's wall time, in whole milliseconds since 1970. */
export function hlcWallMs(hlc: number): number {
  return Math.floor(hlc / TICKS_PER_MS);
}
