/** Keeps batches to a few milliseconds, because no response is sent until the whole batch is handled. */
const MAX_BATCH = 64;

export interface BatchedConnection {
  /** Parses as much of the next request as has arrived. */
  read(): void;
  /** Produces the response, if a request is complete. */
  answer(): void;
  /** Sends the response, if one is ready. */
  send(): void;
}

/**
 * Serves connections in batches at the end of the event loop turn: first reads all requests, then handles them all,
 * then sends all responses. The code of one step fits in the CPU caches, but that of a whole request does not. A lone
 * request does not wait for others.
 * Source: Larus and Parkes, "Using Cohort Scheduling to Enhance Server Performance", USENIX 2002.
 */
export class ConnectionBatcher {
  /** The connections for the next run. Duplicates are harmless. */
  #due: BatchedConnection[] = [];

  add(connection: BatchedConnection): void {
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
