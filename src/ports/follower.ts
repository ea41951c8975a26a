import type { ServiceView } from "../core/discovery/service-view.ts";
import type { ServiceAgent } from "../core/drains/drain-barrier.ts";
import type { ServiceKey } from "../core/model/names.ts";

/**
 * A protocol that brings services to its agents, such as Weir's own watch. It receives every change and reports what
 * its agents have applied: drains wait for the agents of all followers.
 */
export interface Follower {
  /**
   * A service has a new version, which is already in place. Called once per version.
   * @param before the previous version of its endpoints; the present one when only its defaults changed
   * @returns whether any agent follows the service; if not, the next change can wait longer
   */
  changed(view: ServiceView, before: number): boolean;
  /** `isComplete` became true: from now on a service that is not listed does not exist. */
  completed?(): void;
  /** Before that, the instances from before this replica's start arrived, or those of its peers: more lists may be given. */
  restored?(): void;
  /** The agents that may send requests to the service. The follower reports changes to `FollowedServices.progressed`. */
  agentsOf(service: ServiceKey): Iterable<ServiceAgent>;
}

/** The services of a replica, for those that follow them. */
export interface FollowedServices {
  /** Versions compare within one epoch, which is one run of one replica. */
  readonly epoch: number;
  /** Whether a service that is not listed does not exist. */
  readonly isComplete: boolean;
  /** Tells `follower` of every change from now on. */
  follow(follower: Follower): void;
  /** An agent of the service applied something, became idle, came or went. */
  progressed(service: ServiceKey): void;
  views(): ServiceView[];
  find(service: ServiceKey): ServiceView | undefined;
  /** The view of a service that may never exist. It stays the same until as many `release` it as hold it. */
  hold(service: ServiceKey): ServiceView;
  release(service: ServiceKey): void;
  /** Tells followers at once what has changed and still waits for more. */
  commit(): void;
}
