/** The maximum score, at which timeouts are nine times as long. Source: HashiCorp, "Lifeguard", 2017. */
const MAX_SCORE = 8;
/** An event loop delayed by more than this makes other replicas look silent. */
const LATE_MS = 1_000;

/**
 * Estimates this replica's own health: the score is 0 when it is healthy. A replica in trouble waits longer
 * before it suspects others.
 */
export class ReplicaHealthScore {
  #score = 0;
  #isWorse = false;

  get score(): number {
    return this.#score;
  }

  /** The factor for failure timeouts. */
  get patience(): number {
    return 1 + this.#score;
  }

  recordLag(lagMs: number): void {
    if (lagMs > LATE_MS) this.#worse();
  }

  reconnected(): void {
    this.#worse();
  }

  /** Raises the score when reachable peers report that they do not receive this replica's heartbeats. */
  recordLostHeartbeats(): void {
    this.#worse();
  }

  /** To be called each second: lowers the score by one when nothing happened since the last call. */
  tick(): void {
    if (!this.#isWorse) this.#score = Math.max(0, this.#score - 1);
    this.#isWorse = false;
  }

  #worse(): void {
    this.#isWorse = true;
    this.#score = Math.min(MAX_SCORE, this.#score + 1);
  }
}
