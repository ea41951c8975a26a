import type { ServiceKey } from "../shared/core/names.ts";
import type { AbsentCallers } from "./core/drain-state/absent-callers.ts";
import type { ServiceAgent } from "./core/drain-state/drain-barrier.ts";
import type { ReplicaKnowledge } from "./core/replica-knowledge.ts";
import type { ServiceView } from "./core/service-view.ts";
import type { ServiceSource } from "./service-source.ts";

/**
 * A protocol that pushes service changes to agents, such as Watch. It receives every change and reports what its agents
 * have applied, because drains wait for the agents of all followers.
 */
export interface Follower {
  /**
   * Called once for each new version of a service, after the view is updated.
   * @param before the previous endpoints version, or the current version if only the defaults changed
   * @returns whether any agent follows the service; if none does, the next change may be delayed longer
   */
  changed(view: ServiceView, before: number): boolean;
  /** Called when `ReplicaKnowledge.canDenyExistence` becomes true. */
  completed?(): void;
  /** Called before `completed`, once instances are restored from disk or from peers and can be served. */
  restored?(): void;
  /** Lists the agents that may call the service, if the follower has any. Report their progress with `DiscoveryForFollowers.progressed`. */
  agentsOf?(service: ServiceKey): Iterable<ServiceAgent>;
}

export interface DiscoveryForFollowers {
  /** Identifies one run of one replica. Versions are comparable only within an epoch. */
  readonly epoch: number;
  readonly knowledge: ReplicaKnowledge;
  readonly absentCallers: AbsentCallers;
  readonly source: ServiceSource;
  follow(follower: Follower): void;
  /** Reports that one of the service's agents applied an update, became idle, connected or disconnected. */
  progressed(service: ServiceKey): void;
  views(): ServiceView[];
  find(service: ServiceKey): ServiceView | undefined;
  /** Returns a reference-counted view, even of a nonexistent service. It stays valid until each `hold` is released. */
  hold(service: ServiceKey): ServiceView;
  release(service: ServiceKey): void;
  /** Immediately notifies followers of changes that are waiting to be batched. */
  commit(): void;
}
