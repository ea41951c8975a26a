import type { MeshSize } from "./population.ts";

/** The size and timing of a fault test with several replicas. */
export interface FaultTrialScale {
  readonly population: MeshSize;
  readonly requestsPerSecond: number;
  readonly changesPerSecond: number;
  /** The fault-free period before each fault. */
  readonly calmMs: number;
  /** How long to wait for the replicas to agree before their differences are reported. */
  readonly agreeTimeoutMs: number;
  /** The maximum time that the mesh may take to converge after each fault is healed. */
  readonly convergeLimitMs: number;
}

export interface ReplicaFaultScale extends FaultTrialScale {
  readonly agents: number;
  /** The downtime of each killed replica. */
  readonly killedMs: readonly number[];
  readonly natsDownMs: number;
  readonly frozenMs: number;
  readonly cutMs: number;
}

export interface NatsOutageScale extends FaultTrialScale {
  readonly natsDownMs: number;
}

export interface PartitionScale extends FaultTrialScale {
  /** The number of different network partitions that are tested in sequence. */
  readonly cuts: number;
  readonly cutMs: number;
  /** The number of instance ids that are registered on all sides of each partition. */
  readonly conflicts: number;
}

const FULL_POPULATION: MeshSize = {
  services: 300,
  instances: 10,
  clients: 30,
  watchers: 200,
  servicesAWatcher: 30,
  leaseMs: 15_000,
};

const SMALL_POPULATION: MeshSize = {
  services: 20,
  instances: 5,
  clients: 6,
  watchers: 20,
  servicesAWatcher: 5,
  // Leases are short, because a restarted replica settles only after its longest restored lease.
  leaseMs: 3_000,
};

const FULL: FaultTrialScale = {
  population: FULL_POPULATION,
  requestsPerSecond: 300,
  changesPerSecond: 50,
  calmMs: 3_000,
  agreeTimeoutMs: 60_000,
  convergeLimitMs: 10_000,
};

const SMALL: FaultTrialScale = {
  population: SMALL_POPULATION,
  requestsPerSecond: 100,
  changesPerSecond: 25,
  calmMs: 500,
  agreeTimeoutMs: 60_000,
  // A generous convergence limit, because small runs do not check timing.
  convergeLimitMs: 60_000,
};

export const FULL_REPLICA_SCALE: ReplicaFaultScale = {
  ...FULL,
  agents: 3,
  // One of the downtimes is long enough for the peers to declare the replica dead.
  killedMs: [1_000, 20_000, 5_000],
  natsDownMs: 3_000,
  frozenMs: 30_000,
  cutMs: 60_000,
};

export const SMALL_REPLICA_SCALE: ReplicaFaultScale = {
  ...SMALL,
  agents: 2,
  killedMs: [200, 1_000, 200],
  natsDownMs: 1_000,
  frozenMs: 3_000,
  cutMs: 3_000,
};

export const FULL_OUTAGE_SCALE: NatsOutageScale = {
  ...FULL,
  population: { ...FULL_POPULATION, watchers: 60 },
  changesPerSecond: 200,
  natsDownMs: 3_000,
};

export const SMALL_OUTAGE_SCALE: NatsOutageScale = {
  ...SMALL,
  changesPerSecond: 50,
  natsDownMs: 2_000,
};

/** Short leases simulate long partitions: orphaned instances are adopted and probed before the network heals. */
export const FULL_PARTITION_SCALE: PartitionScale = {
  ...FULL,
  population: { ...FULL_POPULATION, services: 100, watchers: 60, leaseMs: 5_000 },
  cuts: 4,
  cutMs: 45_000,
  conflicts: 20,
};

export const SMALL_PARTITION_SCALE: PartitionScale = {
  ...SMALL,
  cuts: 2,
  cutMs: 4_000,
  conflicts: 5,
};
