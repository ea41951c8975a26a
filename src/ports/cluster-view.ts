import type { ReplicaState } from "../core/model/replica-state.ts";
import type { WaitingFeature } from "../core/replication/feature-gate.ts";
import type { MemberFlags, PullWant } from "../core/replication/messages.ts";
import type { Stray } from "../core/replication/strays.ts";
import type { BusState } from "./bus.ts";

/** The cluster as seen by one replica; for people and metrics only. */
export interface ClusterView {
  /** The cluster's name. Replicas with another one may share the bus, and are ignored. */
  readonly name: string;
  /** This replica first, then the others by id. */
  members(): readonly ClusterMember[];
  readonly bus: BusState;
  /** True when no known change of a reachable replica is missing here. */
  readonly isSynced: boolean;
  /** Received messages that could not be decoded. */
  readonly garbageCount: number;
  readonly identity: ReplicaIdentity;
  /** The leading replica; `""` when none is known. */
  readonly leader: string;
  readonly orphans: OrphanCounts;
  readonly waiting: readonly WaitingFeature[];
  readonly strays: readonly Stray[];
}

export interface OrphanCounts {
  /** Instances whose owning replica is gone. */
  readonly orphans: number;
  /** Instances that this replica took over and whose clients have not reconnected. */
  readonly unowned: number;
}

/**
 * Whether another process uses this replica's id. `sole`: none. `duplicate`: an older one, which will stop.
 * `fenced`: a newer one, so this process stops.
 */
export type ReplicaIdentity = "sole" | "duplicate" | "fenced";

/** `behind`: changes that it reported are missing here. `unknown`: none of its runs was received yet. */
export type Agreement = "unknown" | "agrees" | "behind";

/** Replication from a peer; counts are since the start. */
export interface ReplicationProgress {
  readonly isPulling: boolean;
  /** Instances that only a comparison brought: the message with the change was lost, and so were all later ones. */
  readonly mismatchCount: number;
  /** How often changes were missing. */
  readonly gapCount: number;
  readonly pullCounts: Readonly<Record<PullWant["kind"], number>>;
  /** Comparisons that brought the first copy of one of its runs. */
  readonly loadCount: number;
  /** Later comparisons that returned instances. */
  readonly repairCount: number;
}

/** One replica of the cluster. */
export interface ClusterMember {
  readonly id: string;
  readonly isSelf: boolean;
  readonly state: ReplicaState;
  readonly epoch: number;
  /** Number of its last own change; counts from 0 in each epoch. */
  readonly seq: number;
  /** How many of its changes this replica has not received; 0 for this replica. */
  readonly lag: number;
  readonly agreement: Agreement;
  /** `undefined` for this replica. */
  readonly progress: ReplicationProgress | undefined;
  /** Its wall clock minus ours at its last heartbeat; includes the message's latency. */
  readonly clockOffsetMs: number;
  /** Where agents and clients reach it, `host:port`; `""` when unknown. */
  readonly address: string;
  readonly softwareVersion: string;
  readonly capabilities: readonly string[];
  readonly flags: MemberFlags;
  /** Instances served here that it owns. */
  readonly ownedCount: number;
  /** Records that were rejected because their timestamps lie too far in the future. */
  readonly quarantinedCount: number;
  /** Time since its last message; 0 for this replica. */
  readonly silentMs: number;
}
