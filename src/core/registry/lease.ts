/** Three renewal intervals of 5 s: one lost packet or one long GC pause does not end a lease. */
export const DEFAULT_LEASE_MS = 15_000;

/** How often a client renews a lease of `leaseMs`: a third of it. */
export function renewIntervalMs(leaseMs: number): number {
  return Math.max(1_000, Math.floor(leaseMs / 3));
}

/** A member of the group that it names, until it is gone. */
interface Leaseholder {
  readonly group: unknown;
  readonly isGone: boolean;
}

/** The member list is cleaned when it exceeds this multiple of the group's size plus `MIN_CLEANED`. */
const MAX_LISTED_PER_MEMBER = 4;
const MIN_CLEANED = 32;

/**
 * Leases of one length that one client renews together: a session renews thousands of instances by setting
 * one number. Leases run from the client's last message, not from the end of its connection.
 */
export class LeaseGroup<Member extends Leaseholder> {
  readonly leaseMs: number;
  /** The Attach session that renews it; empty for unary registrations. */
  readonly sessionId: string;
  /**
   * The replica that owns these registrations; empty for this one. Foreign groups are never in the lease
   * wheel, because only their owner receives the renewals.
   */
  readonly ownerId: string;
  heardAtMs: number;
  /** Unlike `heardAtMs`, only its client sets this: a restart or a pause does not. */
  renewedAtMs = Number.NEGATIVE_INFINITY;
  /** True while a member may be suspect; otherwise a renewal need not visit the members. */
  hasSuspects = false;
  /**
   * Members and former members: leaving does not search the list, and `members` filters it. A member that
   * left and returned is listed twice.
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

  /** A copy, so that members may leave while it is read. */
  members(): Member[] {
    return [...new Set(this.#listed)].filter((member) => member.group === this && !member.isGone);
  }

  /** Adds a member that now names this group. */
  add(member: Member): void {
    this.#size++;
    if (this.#size === 1) this.#listed = [member];
    else this.#listed.push(member);
    const limit = MAX_LISTED_PER_MEMBER * this.#size + MIN_CLEANED;
    if (this.#listed.length > limit) this.#listed = this.members();
  }

  /** To be called when a member is gone, or now names another group. */
  left(): void {
    this.#size--;
    if (this.#size === 0) this.#listed = [];
  }

  get dueAtMs(): number {
    return this.heardAtMs + this.leaseMs;
  }

  /** Silent for two thirds of the lease: two renewals were missed. */
  isOverdue(nowMs: number): boolean {
    return nowMs - this.heardAtMs > (this.leaseMs * 2) / 3;
  }
}

/** A lease may end up to one second late, never early. */
const SLOT_MS = 1_000;

/**
 * Finds expired groups without visiting the others: a hashed timing wheel. Groups are moved to a later slot
 * only when their old one is due, so that renewals cost nothing here.
 * Source: Varghese and Lauck, "Hashed and Hierarchical Timing Wheels", 1987.
 */
export class LeaseWheel<Member extends Leaseholder> {
  readonly #slots = new Map<number, LeaseGroup<Member>[]>();
  /** `undefined` before the first round, when groups of any length come in any order. */
  #nextSlot: number | undefined;

  add(group: LeaseGroup<Member>): void {
    this.#insert(group, Math.ceil(group.dueAtMs / SLOT_MS));
  }

  /** Removes and returns the groups whose lease ran out. The caller must add those again that still have members. */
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
