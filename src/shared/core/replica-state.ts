/** A peer replica's state. `dead` and `left` replicas stay listed for operators, and their instances have no live owner. */
export type ReplicaState = "alive" | "suspect" | "dead" | "left";

/**
 * Whether a replica is presumed to be serving, which includes `suspect`. `unheard` means that only other replicas hear
 * from the replica.
 */
export function isLive(state: ReplicaState | "unheard" | "unknown" | undefined): boolean {
  return state === "alive" || state === "suspect";
}
