import { hostOf } from "../../../../core/model/host-port.ts";
import { isLoopback } from "../../../../core/model/loopback.ts";
import type { NatsReplica } from "../../identity/core/nats-members.ts";

/** Servers that keep each bucket. */
export const COPIES = 3;

/** Servers that decide by majority: those of JetStream itself, or of one stream. */
export interface Group {
  /** How many count for the majority. */
  readonly size: number;
  /** The names of those that answer their leader and lack nothing, with the leader. */
  readonly current: readonly string[];
}

export interface Situation {
  readonly natsMembers: readonly NatsReplica[];
  /** The replicas that are heard. */
  readonly aliveIds: readonly string[];
  readonly hasMoved: boolean;
  /** `undefined` when NATS has not said lately. */
  readonly groups: readonly Group[] | undefined;
  /** Why the last work on NATS failed; `""` when it did not. */
  readonly problem: string;
}

export function redundancyOf(situation: Situation): { survivesLoss: boolean; reason: string } {
  const reason = whyNot(situation);
  return { survivesLoss: reason === "", reason };
}

function whyNot({ natsMembers, aliveIds, hasMoved, groups, problem }: Situation): string {
  const because = problem === "" ? "" : ` (${problem})`;
  if (natsMembers.length < COPIES) {
    const how = "`weir server --join` and a token of `weir token create --role replica`";
    return `it has ${natsMembers.length} of ${COPIES} replicas; add the others with ${how}`;
  }
  const alive = natsMembers.filter(({ replicaId }) => aliveIds.includes(replicaId));
  const silent = natsMembers.filter((one) => !alive.includes(one));
  const isEnough = hasMoved && groups !== undefined && holds(groups, alive, (one) => one.publicKey);
  if (isEnough) {
    const isSpread = holds(groups, alive, machineOf);
    return isSpread ? "" : "its replicas share a machine, and would be lost together";
  }
  if (silent.length > 0) {
    const revoke = `weir token revoke replica/${silent[0]?.replicaId}`;
    return `nothing is heard of ${idsOf(silent)}; start it, or run \`${revoke}\` and join another`;
  }
  if (!hasMoved) return `its data has not moved from the first replica to three yet${because}`;
  if (groups === undefined) return `NATS does not say which servers have the data${because}`;
  const behind = natsMembers.filter(({ nats }) =>
    groups.some((one) => !one.current.includes(nats.name)),
  );
  if (behind.length === 0) return `NATS still counts a server that has left${because}`;
  return `the NATS server of ${idsOf(behind)} is not reached, or does not have all data yet`;
}

/** Whether each group keeps its majority without any one of the parts that fail together. */
function holds(
  groups: readonly Group[],
  alive: readonly NatsReplica[],
  partOf: (natsMember: NatsReplica) => string,
): boolean {
  const survives = (lost: NatsReplica): boolean => {
    const left = alive.filter((one) => partOf(one) !== partOf(lost)).map(({ nats }) => nats.name);
    return groups.every(
      ({ size, current }) => 2 * current.filter((name) => left.includes(name)).length > size,
    );
  };
  return alive.length > 0 && alive.every(survives);
}

function machineOf({ nats: { address } }: NatsReplica): string {
  return isLoopback(address) ? "" : hostOf(address);
}

function idsOf(natsMembers: readonly NatsReplica[]): string {
  return natsMembers.map(({ replicaId }) => replicaId).join(", ");
}

/** What one server holds of a stream. */
export interface StreamCopy {
  readonly name: string;
  readonly messages: number;
  readonly lastRevision: number;
}

/** NATS takes a server with a damaged file for current. @returns one that lacks messages which both others agree on */
export function damagedOf(copies: readonly StreamCopy[]): string | undefined {
  const [least, second, third] = copies.toSorted((a, b) => a.messages - b.messages);
  if (least === undefined || second === undefined || third?.messages !== second.messages)
    return undefined;
  const isAtOneRevision = copies.every(({ lastRevision }) => lastRevision === least.lastRevision);
  return isAtOneRevision && least.messages < second.messages ? least.name : undefined;
}
