import { hostOf } from "../../../../shared/core/host-port.ts";
import { isLoopback } from "../../../../shared/core/loopback.ts";
import type { NatsReplica } from "../../identity/core/nats-members.ts";
import { findReplicaFaults, type ReplicaFacts, type ReplicaFault } from "./replica-faults.ts";

/** The minimum number of servers that store each bucket after the migration to a NATS cluster. */
export const MIN_COPIES = 3;

/** JetStream's maximum number of copies of a stream. */
const MAX_COPIES = 5;

/** A Raft group: the servers of JetStream's metadata, or of one stream. */
export interface RaftGroupStatus {
  /** The number of voting servers. */
  readonly size: number;
  /** The names of the leader and of the followers that are responsive and up to date. */
  readonly current: readonly string[];
}

export interface RedundancyInputs extends ReplicaFacts {
  /** The Raft groups, or `undefined` if NATS has not reported them recently. */
  readonly groups: readonly RaftGroupStatus[] | undefined;
  /** The error of the last NATS maintenance job, or `""` if it succeeded. */
  readonly problem: string;
}

export interface RedundancyAssessment {
  readonly survivesLoss: boolean;
  readonly reason: string;
  readonly toleratedFailures: number;
  readonly faults: readonly ReplicaFault[];
}

/** Assesses the cluster's redundancy, counting only fault-free replicas that respond over both NATS and gRPC. */
export function assessRedundancy(situation: RedundancyInputs): RedundancyAssessment {
  const { natsMembers, aliveIds, reports, hasMoved, founder, groups } = situation;
  const alive = natsMembers.filter(({ replicaId }) => aliveIds.includes(replicaId));
  const hasQuorum = hasMoved
    ? groups !== undefined
    : alive.some(({ nats }) => nats.name === founder);
  const faults = findReplicaFaults(situation, hasQuorum);
  const usable = alive.filter(
    ({ holder, replicaId }) =>
      reports.has(holder) && !faults.some((one) => one.replicaId === replicaId),
  );
  const toleratedFailures = hasMoved && groups ? toleratedBy(groups, usable, machineOf) : 0;
  const survivesLoss = toleratedFailures > 0;
  const [first] = faults;
  const reason = first ? `${first.description}; ${first.fix}` : whyNot(situation, usable);
  return { survivesLoss, reason: survivesLoss ? "" : reason, toleratedFailures, faults };
}

function whyNot(situation: RedundancyInputs, usable: readonly NatsReplica[]): string {
  const { natsMembers, reports, hasMoved, groups, problem } = situation;
  if (natsMembers.length < MIN_COPIES) {
    const how = "`weir server` and WEIR_JOIN set to a token of `weir token create --role replica`";
    return `it has ${natsMembers.length} of ${MIN_COPIES} replicas; add the others with ${how}`;
  }
  if (hasMoved && groups && toleratedBy(groups, usable, (one) => one.holder) > 0)
    return "its replicas share a machine, and would be lost together";
  const unchecked = natsMembers.filter(({ holder }) => !reports.has(holder));
  if (unchecked.length > 0) return `the direct check of ${idsOf(unchecked)} has not succeeded yet`;
  const reasons = new Set(
    [...reports.values()].map(({ natsReason }) => natsReason).filter(Boolean),
  );
  const cause = [...reasons].join("; ") || problem;
  const because = cause === "" ? "" : ` (${cause})`;
  if (!hasMoved) return `its data has not moved from the first replica to three yet${because}`;
  if (groups === undefined) return `NATS does not say which servers have the data${because}`;
  const silent = natsMembers.filter((one) => !usable.includes(one));
  if (silent.length > 0)
    return `no heartbeat of ${idsOf(silent)} arrives over NATS, although the direct check succeeds; compare the clocks, and read the log there${because}`;
  const behind = natsMembers.filter(({ nats }) =>
    groups.some((one) => !one.current.includes(nats.name)),
  );
  if (behind.length === 0) return `NATS still counts a server that has left${because}`;
  return `the NATS server of ${idsOf(behind)} does not have all data yet${because}`;
}

/** Returns how many failure domains can fail, largest first, before any Raft group loses its majority. */
function toleratedBy(
  groups: readonly RaftGroupStatus[],
  usable: readonly NatsReplica[],
  domainOf: (natsMember: NatsReplica) => string,
): number {
  const tolerated = groups.map(({ size, current }) => {
    const domains = usable.filter(({ nats }) => current.includes(nats.name)).map(domainOf);
    const serverCounts = [...new Set(domains)].map(
      (domain) => domains.filter((one) => one === domain).length,
    );
    let left = domains.length;
    let lost = 0;
    for (const count of serverCounts.sort((a, b) => b - a)) {
      left -= count;
      if (2 * left > size) lost++;
    }
    return lost;
  });
  return Math.min(...tolerated);
}

/** Whether every group has a majority without the named server. */
export function hasQuorumWithout(groups: readonly RaftGroupStatus[], name: string): boolean {
  return groups.every(
    ({ size, current }) => 2 * current.filter((one) => one !== name).length > size,
  );
}

/** Returns how many servers should keep each bucket, or `undefined` while a membership change is incomplete. */
export function desiredBucketCopies(
  memberCount: number,
  meta: RaftGroupStatus,
): number | undefined {
  const copies = Math.min(MAX_COPIES, Math.max(MIN_COPIES, memberCount));
  return meta.size === memberCount && meta.current.length >= copies ? copies : undefined;
}

function machineOf({ nats: { address } }: NatsReplica): string {
  return isLoopback(address) ? "" : hostOf(address);
}

function idsOf(natsMembers: readonly NatsReplica[]): string {
  return natsMembers.map(({ replicaId }) => replicaId).join(", ");
}

export interface StreamCopy {
  readonly name: string;
  readonly messages: number;
  readonly lastRevision: number;
}

/** Names the server whose copy lacks messages that two other copies have. NATS itself reports such a copy as current. */
export function findDamagedCopy(copies: readonly StreamCopy[]): string | undefined {
  const [least, second, third] = copies.toSorted((a, b) => a.messages - b.messages);
  if (least === undefined || second === undefined || third?.messages !== second.messages)
    return undefined;
  const isAtOneRevision = copies.every(({ lastRevision }) => lastRevision === least.lastRevision);
  return isAtOneRevision && least.messages < second.messages ? least.name : undefined;
}
