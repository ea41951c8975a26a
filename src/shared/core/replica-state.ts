/** A peer replica's state. `dead` and `left` replicas stay listed for operators, and their instances have no owner. */
export type ReplicaState = "alive" | "suspect" | "dead" | "left";

/** Whether a replica is presumed to be serving. An `unheard` replica, which only other replicas can hear, is not. */
export function isLive(state: ReplicaState | "unheard" | "unknown" | undefined): boolean {
  return state === "alive" || state === "suspect";
}
