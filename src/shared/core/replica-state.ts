/** The state of a peer replica. `dead` and `left` replicas stay listed for operators; their records have no live owner. */
export type ReplicaState = "alive" | "suspect" | "dead" | "left";

/** Whether a replica is presumed to be serving, which includes `suspect`. `unheard`: only other replicas hear from it. */
export function isLive(state: ReplicaState | "unheard" | "unknown" | undefined): boolean {
  return state === "alive" || state === "suspect";
}
