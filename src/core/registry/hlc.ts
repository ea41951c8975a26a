/**
 * Hybrid logical clock: wall milliseconds x 1,024 + a counter, in one safe integer (until the
 * year 2248). Orders registrations of different processes; never used for timers.
 * Source: Kulkarni et al., "Logical Physical Clocks", 2014.
 */
const TICKS_PER_MS = 1024;

/** The beginning of 2023, long before the first release. */
const EARLIEST_HLC = 1_672_531_200_000 * TICKS_PER_MS;

/** A peer's timestamp that lies further ahead than this comes from a wrong clock, which must not spread. */
const MAX_AHEAD_MS = 5_000;

/** The next timestamp: after `last`, and not before the wall clock. */
export function nextHlc(last: number, wallMs: number): number {
  return Math.max(last + 1, Math.floor(wallMs) * TICKS_PER_MS);
}

/** The hybrid clock of one replica. */
export class HybridClock {
  #last = 0;

  /** The latest timestamp that was issued here or received from a peer. */
  get last(): number {
    return this.#last;
  }

  /** Later timestamps will be higher than this one. */
  advance(hlc: number): void {
    this.#last = Math.max(this.#last, hlc);
  }

  /** Forgets timestamps of a clock that was wrong. A successor is still dated after the process whose id it takes. */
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

  /** A timestamp that a client brought back; `undefined` when no replica can have issued it. */
  accepted(claimed: number | undefined, wallMs: number): number | undefined {
    if (claimed === undefined || !this.isPlausible(claimed, wallMs)) return undefined;
    if (claimed < EARLIEST_HLC) return undefined;
    this.advance(claimed);
    return claimed;
  }
}

/** The first timestamp of a wall time. */
export function hlcAt(wallMs: number): number {
  return Math.floor(wallMs) * TICKS_PER_MS;
}

/** Whole milliseconds since 1970. */
export function hlcWallMs(hlc: number): number {
  return Math.floor(hlc / TICKS_PER_MS);
}
