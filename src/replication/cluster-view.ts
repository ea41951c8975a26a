import type { BusState } from "../shared/nats/bus.ts";
import type { ClusterMember, ClusterSummary } from "./cluster-status.ts";
import type { PullKind } from "./core/pull-scheduler.ts";

/** The cluster as seen by one replica, used only for display and metrics. */
export interface ClusterView
  extends Pick<
    ClusterSummary,
    "name" | "isSynced" | "garbageCount" | "identity" | "leader" | "waiting" | "strays"
  > {
  /** Lists the members: this replica first, then the others by id. */
  members(): readonly ReplicatedMember[];
  readonly bus: BusState;
  readonly orphans: OrphanCounts;
}

/** The pull counts are `undefined` for the local replica. */
export type ReplicatedMember = ClusterMember & { readonly pulls: PullCounts | undefined };

export interface OrphanCounts {
  /** Instances whose owning replica is gone. */
  readonly orphans: number;
  /** Instances that this replica took over and whose clients have not reconnected. */
  readonly unowned: number;
}

/**
 * Whether another process uses this replica's id. `sole`: no. `duplicate`: an older process does, and will stop.
 * `fenced`: a newer process does, so this process stops.
 */
export type ReplicaIdentity = ClusterSummary["identity"];

/** The number of pulls from one peer since startup. */
export interface PullCounts extends Readonly<Record<PullKind, number>> {
  /** The number of full comparisons that loaded the peer's state for the first time in one of its epochs. */
  readonly loadCount: number;
  /** The number of state comparisons after the initial load that found differing instances. */
  readonly repairCount: number;
}
