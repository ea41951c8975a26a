/** The first answer of a batch waits for the last one: a few milliseconds. */
const MAX_BATCH = 64;

/** A connection with something to do. */
export interface Batched {
  /** Reads its next request, as far as that has arrived. */
  read(): void;
  /** Makes the answer, if a request is complete. */
  answer(): void;
  /** Sends the answer, if there is one. */
  send(): void;
}

/**
 * Serves connections together, at the end of the event loop's turn that received their bytes: all requests are read, then
 * all are answered, then all answers are sent. A step that is repeated finds its code in the processor's caches, which the
 * whole way of a request does not. A single request waits for no other.
 * Source: Larus and Parkes, "Using Cohort Scheduling to Enhance Server Performance", USENIX 2002.
 */
export class Batches {
  /** A connection may be here twice, which does no harm. */
  #due: Batched[] = [];

  add(connection: Batched): void {
    if (this.#due.push(connection) === 1) setImmediate(this.#run);
  }

  readonly #run = (): void => {
    const due = this.#due;
    this.#due = [];
    for (let start = 0; start < due.length; start += MAX_BATCH) {
      const batch = due.slice(start, start + MAX_BATCH);
      for (const connection of batch) connection.read();
      for (const connection of batch) connection.answer();
      for (const connection of batch) connection.send();
    }
  };
}
