/** Runs asynchronous tasks one at a time, in the order of their arrival. A failed task does not affect later tasks. */
export class SerialQueue {
  #last: Promise<void> = Promise.resolve();

  run<Result>(task: () => Result | Promise<Result>): Promise<Result> {
    const result = this.#last.then(task);
    this.#last = result.then(ignore, ignore);
    // Return a derived promise, so that a rejection that the caller ignores is still reported as unhandled.
    return result.then((value) => value);
  }

  /** Resolves when the tasks queued so far have ended. Never rejects. */
  finished(): Promise<void> {
    return this.#last;
  }
}

function ignore(): void {}
