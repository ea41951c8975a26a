import { type Authority, DAY_MS, GRACE_MS, LEAF_LIFE } from "./authority.ts";

/**
 * The time by which the CA forgets. It advances only as a replica runs, and never beyond the wall clock: so a clock that jumps
 * ahead ends no token or revocation for good. Time in which no replica ran is lost, which only delays the forgetting.
 */
export class RunningTime {
  /** The known time less the monotonic clock. */
  #offsetMs: number | undefined;

  /** @param nowMs of the monotonic clock */
  passedMs(authority: Authority, nowMs: number, wallMs: number): number {
    const storedMs =
      authority.passedMs ?? (this.#offsetMs === undefined ? firstMs(authority, wallMs) : 0);
    this.#offsetMs = Math.max(this.#offsetMs ?? Number.NEGATIVE_INFINITY, storedMs - nowMs);
    return Math.floor(Math.min(wallMs, nowMs + this.#offsetMs));
  }
}

/** For the state of an earlier release: a time at which one of its entries was there already. */
function firstMs({ tokens, revoked }: Authority, wallMs: number): number {
  const times = [
    ...tokens.map(({ createdAtMs }) => createdAtMs),
    ...revoked.map(({ untilMs }) => untilMs - LEAF_LIFE.maxMs - GRACE_MS - DAY_MS),
  ];
  return times.length === 0 ? wallMs : Math.min(wallMs, Math.max(...times));
}
