/** Time and timers for programs. Core code takes `nowMs` as an argument instead. */
export interface Clock {
  /** Monotonic milliseconds: never jumps back, not comparable across processes. */
  nowMs(): number;
  /** Milliseconds since 1970, for display and for ordering across processes; may jump. */
  wallMs(): number;
  /** Runs `task` once after `delayMs`; the returned function cancels it. */
  after(delayMs: number, task: () => void): () => void;
}
