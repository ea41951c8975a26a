import type { ReplicaRun } from "../../shared/core/origin.ts";
import type { RegistryLimits } from "./admission.ts";

export interface PeerReachability {
  hearsAll(): boolean;
  /** Like `hearsAll`, but also requires contact with replicas that have long been silent. */
  hearsEveryone(): boolean;
  /** Whether another replica's clock can confirm the local clock. False just after startup or while isolated. */
  hasClockWitness(): boolean;
  /** Returns the maximum age of a registration that this replica may not have received yet. */
  mayLackMs(): number;
  /** Returns the length of a pause that has just ended, or 0. A request may have waited in a socket for that long. */
  recentPauseMs(): number;
}

export interface RegistryOptions {
  /** The current run of this replica, which owns the registrations made here. */
  readonly self: ReplicaRun;
  readonly limits?: RegistryLimits;
  /** Returns why memory allows no further instance, if that is the case. */
  readonly memoryRefusal?: () => string | undefined;
  /**
   * The end of the recovery period after a restart, in monotonic time. Until then, clients' claims of earlier
   * registration are trusted, and their leases do not expire.
   */
  readonly recoversUntilMs?: number;
  /** Whether instances without a connected client are probed. If not, their leases expire normally. */
  readonly asksUnowned?: boolean;
  /** Omitted for a standalone replica. */
  readonly others?: PeerReachability | undefined;
  readonly retentionMs?: number | undefined;
}
