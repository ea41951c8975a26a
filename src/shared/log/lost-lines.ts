import type { Log } from "./log.ts";

/** Counts the log lines that could not be written, and reports the loss as soon as a write succeeds again. */
class LostLines {
  count = 0;
  /** Receives the report. */
  log: Log | undefined;
  #unreported: Error | undefined;

  /** Call after each write to standard error, with the error if the write failed. */
  readonly noteWrite = (error?: Error | null): void => {
    if (error) {
      this.count++;
      this.#unreported = error;
    } else if (this.#unreported !== undefined) {
      const fields = { total: this.count, problem: this.#unreported.message };
      this.#unreported = undefined;
      // Deferred, because the logger is still writing the current line.
      queueMicrotask(() =>
        this.log?.warn(fields, "log lines were dropped: standard error could not be written"),
      );
    }
  };
}

/** There is one count for the process, because all of its logs share standard error. */
export const lostLines: LostLines = new LostLines();
