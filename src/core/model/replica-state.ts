/** Of another replica. Those that are `dead` or `left` are listed for operators; their records have no live owner. */
export type ReplicaState = "alive" | "suspect" | "dead" | "left";

/** Whether a replica in that state is presumed to serve; a suspect one still is. `unheard`: only others receive it. */
export function isLive(state: ReplicaState | "unheard" | "unknown" | undefined): boolean {
  return state === "alive" || state === "suspect";
}
