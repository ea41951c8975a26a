import { KUBE_CLUSTER_KEY } from "../../shared/core/kubernetes-metadata.ts";
import type { ServiceKey } from "../../shared/core/names.ts";
import { findReplacedAtAddress, selectClosedPortExpiries } from "./death-evidence.ts";
import type { InstanceRecord, RecordLeases } from "./record.ts";
import type { Registry } from "./registry.ts";
import type { ScopeCount, SelfPreservation } from "./self-preservation.ts";

export const EXPIRY_INTERVAL_MS = 1_000;

/** A longer gap between expiry rounds means that this process was paused, rather than that clients went silent. */
const MAX_GAP_MS = 3 * EXPIRY_INTERVAL_MS;

/** How long imported pods are kept without their controller: time to repair it, before many addresses are reused. */
const IMPORTED_KEPT_MS = 86_400_000;

/** Suspends the expiry of silent clients' leases while a replica is unreachable, as they may be connected there. */
export interface ExpirySuspension {
  /** Whether the Attach session is still open at this replica. */
  readonly isAttached: (sessionId: string) => boolean;
}

/**
 * Why a registration expires. `silent`: its lease ran out, or it is unowned and unreachable. `refused`: it is unowned, and its port is closed.
 * `replaced`: it is silent, and another process has registered its address since.
 */
export const EXPIRY_REASONS = ["silent", "refused", "replaced"] as const;

export type ExpiryReason = (typeof EXPIRY_REASONS)[number];

export type ExpiryCounts = Readonly<Record<ExpiryReason, number>>;

export interface ExpiryRoundTime {
  readonly nowMs: number;
  readonly wallMs: number;
}

/**
 * Whether this process was paused (GC, SIGSTOP, suspend) between two rounds, so renewals may be unread. Checks both
 * clocks, because monotonic time stops while a machine sleeps. A wall clock jump also counts, and delays expiry by one
 * lease.
 */
export function wasPaused(last: ExpiryRoundTime, now: ExpiryRoundTime): boolean {
  return now.nowMs - last.nowMs > MAX_GAP_MS || now.wallMs - last.wallMs > MAX_GAP_MS;
}

/** Restarts every lease from now, and discards the probe results of registrations without a client. */
export function restartAllLeases(registry: Registry, nowMs: number): void {
  registry.unowned.forgetEvidence();
  for (const group of registry.leases.groups()) group.heardAtMs = nowMs;
}

/**
 * Runs one expiry round. Within the limits of self-preservation, removes registrations whose lease ran out, and those
 * without a client whose port is closed or unreachable. Also removes registrations whose address was reused.
 * @param hold if given, silent registrations are kept unless there is evidence that they are dead
 */
export function expireRegistrations(
  registry: Registry,
  guard: SelfPreservation,
  time: ExpiryRoundTime,
  hold?: ExpirySuspension,
): ExpiryCounts {
  registry.unowned.beginRound(time.nowMs);
  const due = registry.leases.takeDue(time.nowMs);
  const expired = { silent: 0, refused: 0, replaced: 0 };
  for (const record of findReplacedAtAddress(registry, due, time)) {
    registry.remove(record, "expired", time.wallMs);
    expired.replaced++;
  }
  const condemned = registry.unowned.condemned();
  const unreachable = registry.unowned.unreachable();
  if (due.length + condemned.length + unreachable.length === 0) {
    if (guard.frozenScopes().length > 0) review(registry, guard, [], time.nowMs);
    return expired;
  }
  review(registry, guard, due, time.nowMs);
  const believed = selectClosedPortExpiries(registry, guard, condemned);
  for (const record of believed) end(registry, guard, record, time);
  expired.refused += believed.length;
  const others = condemned.filter(({ isGone }) => !isGone);
  expired.refused += others.filter((one) => expireOne(registry, guard, one, time)).length;
  const expireSilent = (one: InstanceRecord): boolean => {
    if (!outlivesController(one, time.nowMs)) return expireOne(registry, guard, one, time);
    registry.suspect(one, time.nowMs);
    return false;
  };
  expired.silent += unreachable.filter(expireSilent).length;
  for (const group of due) {
    const members = group.members();
    if (hold === undefined) expired.silent += members.filter(expireSilent).length;
    else for (const record of members) suspend(registry, record, hold, time.nowMs);
    // Check the remaining members again in the next round. A renewal makes them healthy immediately.
    if (group.size > 0) registry.leases.add(group);
  }
  return expired;
}

/**
 * Marks a silent registration as suspect instead of removing it, because its client may use an unreachable replica. A
 * registration without a session here is kept until the client reconnects or its port is closed.
 */
function suspend(
  registry: Registry,
  record: InstanceRecord,
  { isAttached }: ExpirySuspension,
  nowMs: number,
): void {
  // With an open session the client is still connected here, and not to another replica.
  if (!isAttached(record.group.sessionId)) {
    registry.unowned.heardAtMs.set(record, record.group.heardAtMs);
    registry.regroup(record, registry.unowned.group);
  }
  registry.suspect(record, nowMs);
}

/** Whether to keep a silent imported pod. The controller renews its lease, so silence does not mean that the pod died. */
function outlivesController(record: InstanceRecord, nowMs: number): boolean {
  if (!record.instance.metadata.has(KUBE_CLUSTER_KEY)) return false;
  return !record.isSuspect || nowMs - record.suspectSinceMs < IMPORTED_KEPT_MS;
}

function expireOne(
  registry: Registry,
  guard: SelfPreservation,
  record: InstanceRecord,
  time: ExpiryRoundTime,
): boolean {
  const { service } = record;
  const silentMs = record.isSuspect ? time.nowMs - record.suspectSinceMs : 0;
  const isLast = service.records.size === 1;
  if (!guard.mayExpire(service.key, isLast, silentMs, time.nowMs)) {
    registry.suspect(record, time.nowMs);
    return false;
  }
  end(registry, guard, record, time);
  return true;
}

function end(
  registry: Registry,
  guard: SelfPreservation,
  record: InstanceRecord,
  { nowMs, wallMs }: ExpiryRoundTime,
): void {
  registry.remove(record, "expired", wallMs);
  guard.expired(record.service.key, nowMs);
}

/** Counts overdue instances before removing any, so that a mass failure freezes expiry first. */
function review(
  registry: Registry,
  guard: SelfPreservation,
  due: readonly RecordLeases[],
  nowMs: number,
): void {
  const services = new Map<ServiceKey, { total: number; overdue: number }>();
  let overdue = 0;
  // Count only registrations owned here, because other leases are known only to their owners.
  let total = registry.unowned.group.size;
  const isSilent = ({ service }: InstanceRecord): void => {
    overdue++;
    const scope = services.get(service.key);
    if (scope === undefined) services.set(service.key, { total: service.records.size, overdue: 1 });
    else scope.overdue++;
  };
  const mayBeGone = (record: InstanceRecord): boolean => !outlivesController(record, nowMs);
  const count = (group: RecordLeases): void => {
    total += group.size;
    if (group.isOverdue(nowMs)) group.members().filter(mayBeGone).forEach(isSilent);
  };
  registry.unowned.condemned().forEach(isSilent);
  registry.unowned.unreachable().filter(mayBeGone).forEach(isSilent);
  for (const group of due) count(group);
  for (const group of registry.leases.groups()) count(group);
  const fleet: ScopeCount = { total, overdue };
  guard.review(fleet, services, nowMs);
}
