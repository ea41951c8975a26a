import type { Blocker } from "../discovery/core/drain-state/blocker.ts";
import type { ReaderPlace } from "../discovery/core/reader-places.ts";
import type { ServiceView } from "../discovery/core/service-view.ts";
import type { InstanceId, ServiceKey } from "../shared/core/names.ts";

export interface LeavingInstance {
  readonly view: ServiceView;
  readonly instanceId: InstanceId;
  /** The first version that excludes the instance. */
  readonly outSince: number;
  readonly isReplaced: boolean;
}

/** Lets a feature delay drains for callers that do not watch the service. */
export interface DrainCondition {
  /** Every replica asks about its own callers. */
  localBlockers?(leaving: LeavingInstance): Blocker[];
  /** Returns where this replica's callers are, because a replacement must be reachable from there. */
  placesOf?(view: ServiceView): ReaderPlace[];
  /** Only the replica that handles the drain asks. Each blocker stands until `isLiftedBy` holds at some replica. */
  clusterBlockers?(service: ServiceKey): Blocker[];
  /** @param agentId an agent that is connected to this replica */
  isLiftedBy?(blockerId: string, agentId: string): boolean;
}
