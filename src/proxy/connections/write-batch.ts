export interface DeferredWrite {
  flush(): void;
}

/** A batch of this size is sent at once, so that endpoints can work while this process reads more requests. */
const FULL = 32;

/** The minimum useful batch size. After a smaller batch, the next writes skip batching. */
const WORTHWHILE = 4;
const SKIPPED_WRITES = 64;

/**
 * Sends the requests of one turn of the event loop back to back. Consecutive writes cost less CPU time, probably because
 * a local endpoint stays awake between them.
 */
export class WriteBatch {
  readonly #writes: DeferredWrite[] = [];
  #countInTurn = 0;
  #skipsLeft = SKIPPED_WRITES;

  /** Calls `write.flush` by the end of this event loop turn, and immediately if traffic is light. */
  add(write: DeferredWrite): void {
    if (this.#skipsLeft > 0) {
      this.#skipsLeft--;
      write.flush();
      return;
    }
    if (this.#countInTurn++ === 0) setImmediate(this.#endTurn);
    if (this.#writes.push(write) === FULL) this.#send();
  }

  readonly #endTurn = (): void => {
    if (this.#countInTurn < WORTHWHILE) this.#skipsLeft = SKIPPED_WRITES;
    this.#countInTurn = 0;
    this.#send();
  };

  #send(): void {
    for (const write of this.#writes.splice(0)) write.flush();
  }
}
