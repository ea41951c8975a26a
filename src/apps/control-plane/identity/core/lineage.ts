import type { Authority } from "./authority.ts";

/**
 * The position of a CA state in the history of a cluster. The version alone cannot order states, because replicas that were presumed
 * lost, or a founder restored from an early backup, can continue an abandoned history with higher versions.
 */
export interface CaStateLineage {
  readonly recoveredAtMs: number;
  readonly founder: string;
  readonly hasMoved: boolean;
  readonly version: number;
}

export function lineageOf({ recoveredAtMs = 0, nats, version }: Authority): CaStateLineage {
  return {
    recoveredAtMs,
    founder: nats?.founder ?? "",
    hasMoved: nats?.hasMoved ?? false,
    version,
  };
}

/**
 * Compares the rebuilds and NATS migrations of two states. Positive if `one` is later, negative if `other` is,
 * otherwise 0.
 */
export function compareHistories(one: CaStateLineage, other: CaStateLineage): number {
  const byMigration =
    one.founder === other.founder ? Number(one.hasMoved) - Number(other.hasMoved) : 0;
  return one.recoveredAtMs - other.recoveredAtMs || byMigration;
}

/** Whether `one` is known to be newer than `other`. */
export function supersedes(one: CaStateLineage, other: CaStateLineage): boolean {
  const byVersion = one.founder === other.founder ? one.version - other.version : 0;
  return (compareHistories(one, other) || byVersion) > 0;
}
