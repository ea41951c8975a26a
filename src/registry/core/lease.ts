/** The result of renewing one lease. `done`: renewed. `not-owner`: another replica owns the lease. */
export type LeaseOutcome = "done" | "not-found" | "superseded" | "not-owner";

/** Three renewal intervals of 5 s: one lost packet or one long GC pause does not end a lease. */
export const DEFAULT_LEASE_MS = 15_000;

export function renewIntervalMs(leaseMs: number): number {
  return Math.max(1_000, Math.floor(leaseMs / 3));
}

interface Leaseholder {
  readonly group: unknown;
  readonly isGone: boolean;
}

/** The member list is compacted when it exceeds this multiple of the group's size plus `MIN_CLEANED`. */
const MAX_LISTED_PER_MEMBER = 4;
const MIN_CLEANED = 32;

/**
 * Leases of equal length that one client renews together, so that a session renews thousands of instances by setting
 * one number. Leases run from the client's last message, not from the end of its connection.
 */
export class LeaseGroup<Member extends Leaseholder> {
  readonly leaseMs: number;
  /** The Attach session that renews the group; empty for unary registrations. */
  readonly sessionId: string;
  /**
   * The replica that owns these registrations; empty for the local replica. Other replicas' groups are never in the
   * lease wheel, because only their owner receives the renewals.
   */
  readonly ownerId: string;
  heardAtMs: number;
  /** The time of the client's last renewal. Unlike `heardAtMs`, it is not reset by a restart or a pause. */
  renewedAtMs = Number.NEGATIVE_INFINITY;
  /** True while a member may be suspect; otherwise a renewal need not visit the members. */
  hasSuspects = false;
  /**
   * Current and former members. Leaving does not update this list, so `members` filters it. A member that left and
   * returned is listed twice.
   */
  #listed: Member[] = [];
  #size = 0;

  constructor(leaseMs: number, sessionId: string, nowMs: number, ownerId = "") {
    this.leaseMs = leaseMs;
    this.sessionId = sessionId;
    this.ownerId = ownerId;
    this.heardAtMs = nowMs;
  }

  get size(): number {
    return this.#size;
  }

  /** Returns a copy of the member list, so that members may leave during iteration. */
  members(): Member[] {
    return [...new Set(this.#listed)].filter((member) => member.group === this && !member.isGone);
  }

  /** The member's `group` must refer to this group. */
  add(member: Member): void {
    this.#size++;
    if (this.#size === 1) this.#listed = [member];
    else this.#listed.push(member);
    const limit = MAX_LISTED_PER_MEMBER * this.#size + MIN_CLEANED;
    if (this.#listed.length > limit) this.#listed = this.members();
  }

  /** Call when a member is removed or moves to another group. */
  left(): void {
    this.#size--;
    if (this.#size === 0) this.#listed = [];
  }

  get dueAtMs(): number {
    return this.heardAtMs + this.leaseMs;
  }

  /** Whether the client has been silent for two thirds of the lease, and so has missed two renewals. */
  isOverdue(nowMs: number): boolean {
    return nowMs - this.heardAtMs > (this.leaseMs * 2) / 3;
  }
}

/** A lease may end up to one second late, never early. */
const SLOT_MS = 1_000;

/**
 * A hashed timing wheel that finds expired lease groups without visiting the others. A group moves to a later slot only
 * when its old slot is due, so renewals cost nothing here.
 * Source: Varghese and Lauck, "Hashed and Hierarchical Timing Wheels", 1987.
 */
export class LeaseWheel<Member extends Leaseholder> {
  readonly #slots = new Map<number, LeaseGroup<Member>[]>();
  /** The next slot to process; `undefined` before the first round, when groups may be added to any slot. */
  #nextSlot: number | undefined;

  add(group: LeaseGroup<Member>): void {
    this.#insert(group, Math.ceil(group.dueAtMs / SLOT_MS));
  }

  /** Removes and returns the groups whose lease ran out. The caller must re-add groups that still have members. */
  takeDue(nowMs: number): LeaseGroup<Member>[] {
    const due: LeaseGroup<Member>[] = [];
    const lastSlot = Math.floor(nowMs / SLOT_MS);
    const firstSlot = this.#nextSlot ?? Math.min(lastSlot, ...this.#slots.keys());
    for (let slot = firstSlot; slot <= lastSlot; slot++) {
      const groups = this.#slots.get(slot);
      if (groups === undefined) continue;
      this.#slots.delete(slot);
      for (const group of groups) {
        if (group.size === 0) continue;
        if (group.dueAtMs <= nowMs) due.push(group);
        else this.#insert(group, Math.max(lastSlot + 1, Math.ceil(group.dueAtMs / SLOT_MS)));
      }
    }
    this.#nextSlot = lastSlot + 1;
    return due;
  }

  *groups(): Iterable<LeaseGroup<Member>> {
    for (const groups of this.#slots.values()) yield* groups;
  }

  #insert(group: LeaseGroup<Member>, slot: number): void {
    const at = Math.max(slot, this.#nextSlot ?? slot);
    const groups = this.#slots.get(at);
    if (groups === undefined) this.#slots.set(at, [group]);
    else groups.push(group);
  }
}
