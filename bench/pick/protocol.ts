/** Messages between the bench of picks and its processes. */

/** `equal` is the default of registrations; `mixed` has five weights, 50 to 250. */
export type PickWeights = "equal" | "mixed";

/** Medians over the rounds of one process; nanoseconds per step, bytes per pick. */
export interface PickFigures {
  /** Reading one element of the same array. */
  readonly baselineNs: number;
  readonly pickNs: number;
  /** `pick`, `begin` and `end`, the whole cost of an attempt without its I/O. */
  readonly roundNs: number;
  readonly bytes: number;
}
