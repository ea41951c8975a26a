import type {
  BusSummary,
  ClusterMember,
  ClusterSummary,
} from "../../../src/replication/cluster-status.ts";

/** A replica that is alive and up to date. */
export function aClusterMember(of: Partial<ClusterMember> = {}): ClusterMember {
  return {
    id: "two",
    isSelf: false,
    state: "alive",
    epoch: 7,
    sequence: 40,
    lag: 0,
    isPulling: false,
    digest: "agrees",
    clockOffsetMs: 3,
    address: "10.0.0.2:7400",
    softwareVersion: "1.0.0",
    capabilities: [],
    isSettled: true,
    isIsolated: false,
    isLeaving: false,
    instanceCount: 12,
    quarantinedCount: 0,
    futureDatedCount: 0,
    silentMs: 400,
    mismatchCount: 0,
    gapCount: 0,
    ...of,
  };
}

export function aBusSummary(of: Partial<BusSummary> = {}): BusSummary {
  return {
    isConnected: true,
    server: "nats://10.0.0.9:4222",
    serverName: "n1",
    forMs: 180_000,
    serverVersion: "2.15.3",
    maxPayloadBytes: 1_048_576,
    rttMs: 0.4,
    reconnectCount: 0,
    droppedCount: 0,
    lastProblem: "",
    lastProblemKind: undefined,
    denied: [],
    ...of,
  };
}

/** Builds the summary of a cluster of two replicas that agree, as the first replica reports it. */
export function aClusterSummary(of: Partial<ClusterSummary> = {}): ClusterSummary {
  return {
    name: "weir",
    members: [
      aClusterMember({
        id: "one",
        isSelf: true,
        address: "10.0.0.1:7400",
        clockOffsetMs: 0,
        silentMs: 0,
      }),
      aClusterMember(),
    ],
    bus: aBusSummary(),
    isSynced: true,
    garbageCount: 0,
    identity: "sole",
    orphanCount: 0,
    unownedCount: 0,
    leader: "one",
    waiting: [],
    strays: [],
    redundancy: undefined,
    ...of,
  };
}
