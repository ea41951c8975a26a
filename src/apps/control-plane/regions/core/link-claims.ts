import type { JoinedRegion } from "../../identity/core/authority.ts";

/** A claim must stay unopposed for this long, which lets a running holder reconnect after a partition. */
export const TAKEOVER_MS = 15_000;

/** The holder's last messages, and other replicas' reports of them, can arrive this long after it has stopped. */
const ECHO_MS = 5_000;

/** A holder that has missed three exchanges may have moved to other addresses. */
const MOVE_MS = 6_000;

/** Limits the memory and the CA state that another region can occupy. */
export const MAX_RIVALS = 8;

export interface Claimant {
  readonly incarnation: string;
  /** The advertised addresses of its replicas; empty if unknown. */
  readonly replicas: readonly string[];
  /** Empty if the sending replica has no quorum. */
  readonly addresses?: readonly string[];
}

/** A replica without a quorum may be an outdated part of the rival's own cluster, so it only delays a takeover. */
export function canOppose(claimant: Claimant): boolean {
  return claimant.addresses?.length !== 0;
}

/** `reject` and `take-over` must be stored. Only the data of the link's holder may be applied. */
export type ClaimVerdict = "holder" | "ignore" | "reject" | "take-over";

type Link = Pick<JoinedRegion, "incarnation" | "rejectedIncarnations" | "learnedAddresses">;

/** Decides which of the clusters that have a region's keys holds its link. An instance lasts as long as one holder. */
export class LinkClaims {
  readonly #rivals = new Map<string, { readonly sinceMs: number; readonly lastMs: number }>();
  #holderAtMs = Number.NEGATIVE_INFINITY;
  #heardAtMs = Number.NEGATIVE_INFINITY;
  #contestedAtMs = Number.NEGATIVE_INFINITY;
  #place: { readonly replicas: readonly string[]; readonly atMs: number } | undefined;

  isContested(nowMs: number): boolean {
    return nowMs - this.#contestedAtMs < TAKEOVER_MS;
  }

  holderSeen(nowMs: number): void {
    this.#holderAtMs = nowMs;
  }

  judge(link: Link, claimant: Claimant, nowMs: number): ClaimVerdict {
    const { incarnation, replicas } = claimant;
    const isSame = incarnation === (link.incarnation ?? "");
    if (isSame && !this.#isElsewhere(link, replicas, nowMs)) {
      this.#heardFromHolder(claimant, nowMs);
      return "holder";
    }
    const sinceMs = this.#noteRival(incarnation, nowMs);
    const isOpposed = this.#holderAtMs > Math.max(sinceMs + ECHO_MS, nowMs - TAKEOVER_MS);
    const isRejected = link.rejectedIncarnations?.includes(incarnation);
    if (isOpposed || isRejected) this.#contestedAtMs = nowMs;
    if (isSame || isRejected) return "ignore";
    if (isOpposed) return "reject";
    return nowMs - Math.max(sinceMs, this.#holderAtMs, this.#heardAtMs) >= TAKEOVER_MS
      ? "take-over"
      : "ignore";
  }

  #heardFromHolder(claimant: Claimant, nowMs: number): void {
    this.#heardAtMs = nowMs;
    if (canOppose(claimant)) this.holderSeen(nowMs);
    if (claimant.replicas.length > 0) this.#place = { replicas: claimant.replicas, atMs: nowMs };
  }

  /** A copy of a disk has the holder's incarnation, but none of its replicas. */
  #isElsewhere(
    { learnedAddresses = [] }: Link,
    replicas: readonly string[],
    nowMs: number,
  ): boolean {
    const place = this.#place;
    if (place === undefined || replicas.length === 0 || nowMs - place.atMs >= MOVE_MS) return false;
    // After this replica's restart, the copy may simply have been the first to call.
    const isKnown = (address: string): boolean => learnedAddresses.includes(address);
    if (replicas.some(isKnown) && !place.replicas.some(isKnown)) return false;
    return !replicas.some((one) => place.replicas.includes(one));
  }

  /** @returns the time since which the rival has claimed the link without a break */
  #noteRival(incarnation: string, nowMs: number): number {
    for (const [key, { lastMs }] of this.#rivals)
      if (nowMs - lastMs >= TAKEOVER_MS) this.#rivals.delete(key);
    const { sinceMs = nowMs } = this.#rivals.get(incarnation) ?? {};
    if (this.#rivals.has(incarnation) || this.#rivals.size < MAX_RIVALS)
      this.#rivals.set(incarnation, { sinceMs, lastMs: nowMs });
    return sinceMs;
  }
}
