import type { ReplicaRun } from "../shared/core/origin.ts";
import type { ReplicaState } from "../shared/core/replica-state.ts";
import { isLive } from "../shared/core/replica-state.ts";
import type { Clock } from "../shared/timing/clock.ts";
import type { LeaseOutcome } from "./core/lease.ts";
import type { InstanceRecord } from "./core/record.ts";
import type { LeaseKey, LeaseResult, Registry } from "./core/registry.ts";
import { notSyncedError } from "./find-record.ts";
import type { JournaledRegistry } from "./journaled-registry.ts";

/** The other replicas, which own the leases that this replica does not own. */
export interface LeaseOwners {
  /** Whether this replica has all records of the replicas that it can reach. */
  readonly hasReachableRecords: boolean;
  members(): readonly { readonly origin: ReplicaRun; readonly state: ReplicaState }[];
  /** @returns one outcome for each lease, or `undefined` when the owner does not respond */
  renew(
    replicaId: string,
    leases: readonly LeaseKey[],
  ): Promise<readonly LeaseOutcome[] | undefined>;
}

interface ForeignLease {
  /** The lease's index in the batch. */
  readonly at: number;
  readonly lease: LeaseKey;
}

/**
 * Renews leases at any replica, by forwarding each renewal to the lease's owner, which tracks its expiry. If the owner
 * is unreachable, this replica takes the lease over, because the client is evidently alive.
 */
export class Renewals {
  readonly #registry: JournaledRegistry;
  readonly #clock: Clock;
  readonly #peers: LeaseOwners;

  constructor(registry: JournaledRegistry, clock: Clock, peers: LeaseOwners) {
    this.#registry = registry;
    this.#clock = clock;
    this.#peers = peers;
  }

  /** Renews leases, synchronously if this replica owns them all. @throws MeshError NOT_SYNCED */
  renew(leases: readonly LeaseKey[]): LeaseResult[] | Promise<LeaseResult[]> {
    const { records } = this.#registry;
    const nowMs = this.#clock.nowMs();
    let elsewhere: ForeignLease[] | undefined;
    const results = leases.map((lease, at): LeaseResult => {
      const record = records.find(lease);
      if (record?.isOwn === true || (record === undefined && this.#isKnown(lease))) {
        return records.renew(lease, nowMs);
      }
      elsewhere ??= [];
      elsewhere.push({ at, lease });
      return "not-found";
    });
    this.#registry.publish();
    if (elsewhere === undefined) return this.#withEvictions(leases, results);
    return this.#renewElsewhere(elsewhere, results).then((all) => this.#withEvictions(leases, all));
  }

  /** Corrects `superseded` to `evicted` for evicted leases. Peers report both as `superseded`, for compatibility. */
  #withEvictions(leases: readonly LeaseKey[], results: LeaseResult[]): LeaseResult[] {
    for (const [at, lease] of leases.entries()) {
      if (results[at] === "superseded" && this.#registry.records.wasEvicted(lease))
        results[at] = "evicted";
    }
    return results;
  }

  /** Handles renewals that another replica forwarded for leases that this replica owns. */
  renewOwn(leases: readonly LeaseKey[]): LeaseOutcome[] {
    const { records } = this.#registry;
    const outcomes = leases.map((lease): LeaseOutcome => {
      const record = records.find(lease);
      if (record === undefined) return missingLeaseOutcome(records, lease);
      if (!record.isOwn) return "not-owner";
      records.renew(lease, this.#clock.nowMs());
      return "done";
    });
    this.#registry.publish();
    return outcomes;
  }

  #takeOver(record: InstanceRecord): void {
    const group = this.#registry.newGroup(record.instance.leaseMs);
    this.#registry.records.adopt(record, group, this.#clock.nowMs());
  }

  /** Whether this replica can give a definite result for a lease that it does not find. */
  #isKnown(lease: LeaseKey): boolean {
    return (
      this.#peers.hasReachableRecords || this.#registry.records.whyMissing(lease) === "superseded"
    );
  }

  async #renewElsewhere(
    elsewhere: readonly ForeignLease[],
    results: LeaseResult[],
  ): Promise<LeaseResult[]> {
    const moved = await this.#askOwners(elsewhere, results);
    // The record may have moved to a third replica while the request was in flight.
    const left = moved.length === 0 ? [] : await this.#askOwners(moved, results);
    for (const { at, lease } of left) results[at] = this.#keep(lease);
    this.#registry.publish();
    return results;
  }

  /** Forwards renewals to the leases' owners. @returns the leases that have since moved to another owner */
  async #askOwners(
    elsewhere: readonly ForeignLease[],
    results: LeaseResult[],
  ): Promise<readonly ForeignLease[]> {
    const { records } = this.#registry;
    const byOwner = new Map<string, ForeignLease[]>();
    const unknown: ForeignLease[] = [];
    for (const each of elsewhere) {
      const ownerId = records.find(each.lease)?.group.ownerId;
      if (ownerId === undefined) unknown.push(each);
      else if (ownerId === "") results[each.at] = this.#keep(each.lease);
      else if (!byOwner.get(ownerId)?.push(each)) byOwner.set(ownerId, [each]);
    }
    const moved: ForeignLease[] = [];
    const asked = Array.from(byOwner, async ([ownerId, theirs]) => {
      const outcomes = await this.#peers.renew(ownerId, leasesOf(theirs));
      for (const [i, each] of theirs.entries()) {
        const outcome = outcomes?.[i];
        if (outcome === undefined) results[each.at] = this.#keep(each.lease);
        else if (outcome === "not-owner") moved.push(each);
        else results[each.at] = outcome === "done" ? "renewed" : outcome;
      }
    });
    if (unknown.length > 0) asked.push(this.#askAllPeers(unknown, results));
    await Promise.all(asked);
    return moved;
  }

  /** Forwards renewals of unknown leases to all live peers, because this replica may lack records. */
  async #askAllPeers(unknown: readonly ForeignLease[], results: LeaseResult[]): Promise<void> {
    const live = this.#peers.members().filter(({ state }) => isLive(state));
    const leases = leasesOf(unknown);
    const answers = await Promise.all(
      live.map(({ origin }) => this.#peers.renew(origin.replicaId, leases)),
    );
    for (const [i, { at, lease }] of unknown.entries()) {
      const outcomes = answers.map((answer) => answer?.[i]);
      if (outcomes.includes("done")) results[at] = "renewed";
      else if (outcomes.includes("superseded")) results[at] = "superseded";
      else if (outcomes.includes("not-found")) results[at] = "not-found";
      else throw notSyncedError(`${lease.service}/${lease.instanceId}`);
    }
  }

  /** Takes over and renews a lease whose owner is unreachable. */
  #keep(lease: LeaseKey): LeaseResult {
    const { records } = this.#registry;
    const record = records.find(lease);
    if (record !== undefined && !record.isOwn) this.#takeOver(record);
    return records.renew(lease, this.#clock.nowMs());
  }
}

/** Returns the outcome for a missing lease: `not-owner` if there is no tombstone, because a peer may have the lease. */
export function missingLeaseOutcome(registry: Registry, lease: LeaseKey): LeaseOutcome {
  const why = registry.whyMissing(lease);
  if (why === "superseded") return why;
  const { service, instanceId, registrationId } = lease;
  const hasEnded =
    registrationId !== "" &&
    registry.tombstones.find(service, instanceId, registrationId) !== undefined;
  return hasEnded ? "not-found" : "not-owner";
}

function leasesOf(elsewhere: readonly ForeignLease[]): LeaseKey[] {
  return elsewhere.map(({ lease }) => lease);
}
