/** The first answer of a batch waits for the last one: a few milliseconds. */
const MAX_BATCH = 64;

/** A connection with something to do. */
export interface Batched {
  /** Makes the answer to its next request, if that has arrived. */
  serve(): void;
  /** Sends the answer, if there is one. */
  send(): void;
}

/**
 * Serves connections together, at the end of the event loop's turn that received their bytes: first all answers are made,
 * then all are sent. With a system call between each two requests, a third fewer registrations get through. A single
 * request waits for no other.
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
      for (const connection of batch) connection.serve();
      for (const connection of batch) connection.send();
    }
  };
}
