import { DEFAULT_LEASE_MS, LeaseGroup, type LeaseWheel } from "./lease.ts";
import type { InstanceRecord, RecordLeases } from "./record.ts";

/** The time of four consecutive probes, which is longer than a network needs to find another route. */
export const UNREACHABLE_AFTER_MS = 30_000;

/**
 * Registrations that this replica took over from a dead replica, and whose clients have not reconnected. They get no
 * renewals, so they expire only on probe evidence: a closed port or an unreachable machine. Also stores that evidence
 * for silent registrations that self-preservation keeps.
 */
export class UnownedRecords {
  /** The lease group of all unowned registrations, which have no connected client. Never in the timer wheel. */
  readonly group: RecordLeases = new LeaseGroup<InstanceRecord>(DEFAULT_LEASE_MS, "", 0);
  /** The monotonic time of the last message from each registration's client, if known. */
  readonly heardAtMs = new Map<InstanceRecord, number>();
  /** The monotonic time at which an expiry round first found each registration without a client. */
  readonly missedAtMs = new Map<InstanceRecord, number>();
  readonly #refused = new Set<InstanceRecord>();
  /** The monotonic times of the first and last of each registration's consecutive unanswered probes. */
  readonly #unanswered = new Map<InstanceRecord, { firstMs: number; lastMs: number }>();

  has(record: InstanceRecord): boolean {
    return record.group === this.group && !record.isGone;
  }

  /** Whether a locally owned registration has a silent client, or no client. */
  isSilent(record: InstanceRecord): boolean {
    return this.has(record) || (record.isOwn && record.isSuspect && !record.isGone);
  }

  /** Begins an expiry round. Clears the timestamps of registrations that have a client again or were removed. */
  beginRound(nowMs: number): void {
    for (const times of [this.heardAtMs, this.missedAtMs, this.#unanswered])
      for (const record of times.keys()) if (!this.has(record)) times.delete(record);
    for (const record of this.group.members()) this.missedAtMs.getOrInsert(record, nowMs);
  }

  /** Records that a probe found the port closed, so the registration may expire if self-preservation allows. */
  refused(record: InstanceRecord): void {
    this.#unanswered.delete(record);
    if (this.isSilent(record)) this.#refused.add(record);
  }

  /** Records a successful probe, which discards earlier evidence. */
  answered(record: InstanceRecord): void {
    this.#refused.delete(record);
    this.#unanswered.delete(record);
  }

  unanswered(record: InstanceRecord, nowMs: number): void {
    this.#refused.delete(record);
    const firstMs = this.#unanswered.get(record)?.firstMs ?? nowMs;
    if (this.has(record)) this.#unanswered.set(record, { firstMs, lastMs: nowMs });
  }

  /** Returns the clientless registrations whose machine has long been unreachable. They expire like silent ones. */
  unreachable(): InstanceRecord[] {
    return [...this.#unanswered]
      .filter(
        ([record, times]) =>
          this.has(record) && times.lastMs - times.firstMs >= UNREACHABLE_AFTER_MS,
      )
      .map(([record]) => record);
  }

  /** Returns the registrations whose port is closed. */
  condemned(): InstanceRecord[] {
    for (const record of this.#refused) if (!this.isSilent(record)) this.#refused.delete(record);
    return [...this.#refused];
  }

  /** Discards probe evidence, which may be outdated after this process was paused or isolated. */
  forgetEvidence(): void {
    this.#refused.clear();
    this.#unanswered.clear();
  }
}

export function addIndividualLease(
  wheel: LeaseWheel<InstanceRecord>,
  record: InstanceRecord,
  nowMs: number,
): RecordLeases {
  const group = new LeaseGroup<InstanceRecord>(record.instance.leaseMs, "", nowMs);
  group.hasSuspects = record.isSuspect;
  wheel.add(group);
  return group;
}
