import { DEFAULT_LEASE_MS, LeaseGroup, type LeaseWheel } from "./lease.ts";
import type { InstanceRecord, RecordLeases } from "./record.ts";

/** Four probes in a row: longer than a network takes to find another route. */
export const UNREACHABLE_AFTER_MS = 30_000;

/**
 * Registrations that this replica took over from a dead one, and whose clients have not reconnected. They
 * receive no renewals, so silence is no sign of death: only a closed port ends them, or a machine that
 * answers no probe. Also keeps that evidence for
 * registrations whose client is silent and that self-preservation keeps.
 */
export class UnownedRecords {
  /** Never in the lease wheel. */
  readonly group: RecordLeases = new LeaseGroup<InstanceRecord>(DEFAULT_LEASE_MS, "", 0);
  /** When the client of a registration still spoke (monotonic), for those of which that is known. */
  readonly heardAtMs = new Map<InstanceRecord, number>();
  /** When a round of expiry first found a registration here (monotonic). */
  readonly missedAtMs = new Map<InstanceRecord, number>();
  readonly #refused = new Set<InstanceRecord>();
  /** The first and the last of the probes in a row that got no answer (monotonic). */
  readonly #unanswered = new Map<InstanceRecord, { firstMs: number; lastMs: number }>();

  has(record: InstanceRecord): boolean {
    return record.group === this.group && !record.isGone;
  }

  /** Whether a registration of this replica has a client that is silent, or none. */
  isSilent(record: InstanceRecord): boolean {
    return this.has(record) || (record.isOwn && record.isSuspect && !record.isGone);
  }

  /** Begins a round of expiry. The times of an earlier silence say nothing about the next one. */
  beginRound(nowMs: number): void {
    for (const times of [this.heardAtMs, this.missedAtMs, this.#unanswered])
      for (const record of times.keys()) if (!this.has(record)) times.delete(record);
    for (const record of this.group.members())
      if (!this.missedAtMs.has(record)) this.missedAtMs.set(record, nowMs);
  }

  /** A probe found its port closed: it may expire, as far as self-preservation allows. */
  refused(record: InstanceRecord): void {
    this.#unanswered.delete(record);
    if (this.isSilent(record)) this.#refused.add(record);
  }

  /** A probe was answered: earlier evidence is void. */
  answered(record: InstanceRecord): void {
    this.#refused.delete(record);
    this.#unanswered.delete(record);
  }

  /** A probe got no answer, as from a machine without power. */
  unanswered(record: InstanceRecord, nowMs: number): void {
    this.#refused.delete(record);
    const firstMs = this.#unanswered.get(record)?.firstMs ?? nowMs;
    if (this.has(record)) this.#unanswered.set(record, { firstMs, lastMs: nowMs });
  }

  /** Registrations without a client whose machine has not answered for long: they count as any silent ones. */
  unreachable(): InstanceRecord[] {
    return [...this.#unanswered]
      .filter(
        ([record, times]) =>
          this.has(record) && times.lastMs - times.firstMs >= UNREACHABLE_AFTER_MS,
      )
      .map(([record]) => record);
  }

  /** Registrations whose port is closed. */
  condemned(): InstanceRecord[] {
    for (const record of this.#refused) if (!this.isSilent(record)) this.#refused.delete(record);
    return [...this.#refused];
  }

  /** After a pause or an isolation of this process, earlier evidence may be outdated. */
  forgetEvidence(): void {
    this.#refused.clear();
    this.#unanswered.clear();
  }
}

/** A new lease for a registration whose client renews it again. */
export function newLease(
  wheel: LeaseWheel<InstanceRecord>,
  record: InstanceRecord,
  nowMs: number,
): RecordLeases {
  const group = new LeaseGroup<InstanceRecord>(record.instance.leaseMs, "", nowMs);
  group.hasSuspects = record.isSuspect;
  wheel.add(group);
  return group;
}
