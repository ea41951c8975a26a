import type { ClusterMember, ClusterSummary } from "../api/cluster.ts";
import type { PullWant } from "../core/replication/messages.ts";
import type { BusState } from "./bus.ts";

/** The cluster as seen by one replica; for people and metrics only. */
export interface ClusterView
  extends Pick<
    ClusterSummary,
    "name" | "isSynced" | "garbageCount" | "identity" | "leader" | "waiting" | "strays"
  > {
  /** This replica first, then the others by id. */
  members(): readonly ReplicatedMember[];
  readonly bus: BusState;
  readonly orphans: OrphanCounts;
}

/** `pulls` is for metrics, and `undefined` for this replica. */
export type ReplicatedMember = ClusterMember & { readonly pulls: PullCounts | undefined };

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
export type ReplicaIdentity = ClusterSummary["identity"];

/** Pulls from a peer since the start. */
export interface PullCounts extends Readonly<Record<PullWant["kind"], number>> {
  /** Comparisons that brought the first copy of one of its runs. */
  readonly loadCount: number;
  /** Later comparisons that returned instances. */
  readonly repairCount: number;
}
