export interface DeferredWork {
  /** Does the work, unless it was already done. */
  flush(): void;
}

/** A batch of this size runs at once, so that peers can work while this process reads on. */
const FULL = 32;

/** Batching pays for its copies from this average number of reads per turn. */
const WORTHWHILE = 2;

/** The number of quiet turns that earlier busy turns can make up for. */
const MAX_CREDIT = 16;

/** Under light traffic, this many reads are handled directly before batching is tried again. */
const SKIPPED_READS = 64;

/** Captured at load time, because a fake timer that never fires would leave the shared batch open for ever. */
const atEndOfTurn = setImmediate;

export class WorkList {
  #items: DeferredWork[] = [];

  get isFull(): boolean {
    return this.#items.length >= FULL;
  }

  add(work: DeferredWork): void {
    this.#items.push(work);
  }

  flush(): void {
    while (this.#items.length > 0) {
      const items = this.#items;
      this.#items = [];
      for (const work of items) work.flush();
    }
  }
}

/**
 * Orders a busy turn of the event loop: first all reads, then their processing, and then all writes. System calls evict
 * the request path from the CPU's caches and branch predictors, so alternating between the two is expensive (ADR 11).
 */
export class IoBatch {
  readonly reads = new WorkList();
  readonly writes = new WorkList();
  /** Outputs that collect the frames of many requests. They are flushed only at the end of the turn. */
  readonly frames = new WorkList();
  /** Whether the end of the turn is awaited. Work may be added to the lists only then. */
  isOpen = false;
  #readCount = 0;
  #credit = 0;
  #skipsLeft = SKIPPED_READS;

  /** Counts a read. @returns whether the read should be deferred, which is not the case under light traffic */
  takesRead(): boolean {
    if (this.#skipsLeft > 0) {
      this.#skipsLeft--;
      return false;
    }
    this.#readCount++;
    this.open();
    return true;
  }

  open(): void {
    if (!this.isOpen) atEndOfTurn(this.#endTurn);
    this.isOpen = true;
  }

  /** Processes the deferred reads, and sends their results. A connection's own event handlers must not call it. */
  run(): void {
    this.reads.flush();
    this.writes.flush();
  }

  readonly #endTurn = (): void => {
    if (this.#readCount > 0) {
      const credit = this.#credit + this.#readCount - WORTHWHILE;
      if (credit < 0) this.#skipsLeft = SKIPPED_READS;
      this.#credit = Math.max(0, Math.min(MAX_CREDIT, credit));
      this.#readCount = 0;
    }
    try {
      this.reads.flush();
    } finally {
      this.isOpen = false;
      this.writes.flush();
      this.frames.flush();
    }
  };
}

/** All connections share one batch, as they share the event loop. */
export const ioBatch = new IoBatch();
