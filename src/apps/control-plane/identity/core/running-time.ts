import { type Authority, DAY_MS, LEAF_LIFE, RENEWAL_GRACE_MS } from "./authority.ts";

/**
 * The clock by which the CA drops expired entries. It advances only while a replica runs, and never passes the wall
 * clock, so a forward clock jump cannot permanently drop a token or revocation. Downtime is not counted, which only
 * delays the cleanup.
 */
export class RunningTime {
  /** The running time minus the monotonic clock. */
  #offsetMs: number | undefined;

  /** Returns a lower bound on the current time. @param nowMs the monotonic clock's reading */
  passedMs(authority: Authority, nowMs: number, wallMs: number): number {
    const storedMs =
      authority.passedMs ?? (this.#offsetMs === undefined ? firstMs(authority, wallMs) : 0);
    this.#offsetMs = Math.max(this.#offsetMs ?? Number.NEGATIVE_INFINITY, storedMs - nowMs);
    return Math.floor(Math.min(wallMs, nowMs + this.#offsetMs));
  }
}

/** Estimates the initial running time from the entries of a state that an earlier release wrote. */
function firstMs({ tokens, revoked }: Authority, wallMs: number): number {
  const times = [
    ...tokens.map(({ createdAtMs }) => createdAtMs),
    ...revoked.map(({ untilMs }) => untilMs - LEAF_LIFE.maxMs - RENEWAL_GRACE_MS - DAY_MS),
  ];
  return times.length === 0 ? wallMs : Math.min(wallMs, Math.max(...times));
}
