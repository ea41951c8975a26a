import * as wire from "../gen/weir/v1/admin.ts";
import {
  convert,
  count,
  enumShape,
  flag,
  list,
  message,
  millis,
  named,
  optional,
  optionalMillis,
  same,
  type ValueOf,
} from "../shared/wire/shape.ts";

const MEMBER = message<wire.Member>()({
  self: flag,
  state: enumShape(wire.MemberState, "MEMBER_STATE", "unknown"),
  epoch: count,
  sequence: count,
  lag: count,
  pulling: flag,
  digest: enumShape(wire.DigestAgreement, "DIGEST_AGREEMENT", "unknown"),
  clockOffset: millis,
  settled: flag,
  isolated: flag,
  leaving: flag,
  silent: millis,
});

const PROBLEM = enumShape(wire.BusProblem, "BUS_PROBLEM", "unknown");

const BUS = message<wire.BusStatus>()({
  connected: flag,
  since: named("forMs", millis),
  rtt: optionalMillis,
  droppedCount: count,
  lastProblemKind: convert(
    (code: wire.BusProblem) => (code === 0 ? undefined : PROBLEM.read(code)),
    (kind) => PROBLEM.write(kind ?? "unknown"),
  ),
  denied: list(message<wire.DeniedSubject>()({})),
});

const REDUNDANCY = message<wire.Redundancy>()({ faults: list(message<wire.ReplicaFault>()({})) });

export const CLUSTER_MESSAGE = message<wire.ListMembersResponse>()({
  cluster: named("name", same<string>()),
  members: list(MEMBER),
  bus: optional(BUS),
  synced: flag,
  garbageCount: count,
  identity: enumShape(wire.ReplicaIdentity, "REPLICA_IDENTITY", "sole"),
  waiting: list(message<wire.WaitingFeature>()({})),
  strays: list(message<wire.StrayReplica>()({})),
  redundancy: optional(REDUNDANCY),
});

export type ClusterMember = ValueOf<typeof MEMBER>;

export type BusSummary = ValueOf<typeof BUS>;

/** Whether a cluster would survive the loss of any one machine. */
export type RedundancyStatus = ValueOf<typeof REDUNDANCY>;

/** The responding replica is first in `members`. */
export type ClusterSummary = ValueOf<typeof CLUSTER_MESSAGE>;

export const STANDALONE_CLUSTER_SUMMARY: ClusterSummary = {
  name: "",
  members: [],
  bus: undefined,
  isSynced: true,
  garbageCount: 0,
  identity: "sole",
  orphanCount: 0,
  unownedCount: 0,
  leader: "",
  waiting: [],
  strays: [],
  redundancy: undefined,
};
