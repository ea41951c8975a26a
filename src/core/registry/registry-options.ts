import type { Origin } from "../model/origin.ts";
import type { RegistryLimits } from "./admission.ts";

/** How much a replica of a cluster knows of the others. */
export interface OtherReplicas {
  hearsAll(): boolean;
  /** Also those that have long been silent. */
  hearsEveryone(): boolean;
  /** False while it has just started or is cut off: no other replica's clock corrects its own. */
  hasClockWitness(): boolean;
  /** The age up to which a registration may be unknown here. */
  mayLackMs(): number;
}

export interface RegistryOptions {
  /** This run of this replica, the owner of what clients register here. */
  readonly self: Origin;
  readonly limits?: RegistryLimits;
  /**
   * Until then (monotonic) clients are believed when they say that they registered earlier: they bring back what a
   * restart lost. Their leases do not run out before.
   */
  readonly recoversUntilMs?: number;
  /** Whether instances without a client are probed; if not, their leases run as well. */
  readonly asksUnowned?: boolean;
  /** Left out by a replica that runs alone. */
  readonly others?: OtherReplicas | undefined;
  readonly retentionMs?: number | undefined;
}
