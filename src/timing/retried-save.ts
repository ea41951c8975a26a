import type { Clock } from "../ports/clock.ts";

/** Short enough to precede an operator's restart after freeing space, and long enough not to load a full disk. */
export const SAVE_RETRY_MS = 2_000;

/** Saves state that changes rarely. A failed write is retried, because the next change may be months away. */
export class RetriedSave {
  readonly #clock: Clock;
  readonly #write: () => Promise<void>;
  readonly #onFailure: (error: Error) => void;
  #saving: Promise<void> = Promise.resolve();
  #cancelRetry: () => void = () => undefined;
  #hasFailed = false;
  #isStopped = false;

  /**
   * @param write stores the current state, and serializes overlapping calls itself
   * @param onFailure is called for the first of consecutive failures
   */
  constructor(clock: Clock, write: () => Promise<void>, onFailure: (error: Error) => void) {
    this.#clock = clock;
    this.#write = write;
    this.#onFailure = onFailure;
  }

  /** Resolves after one attempt, and never rejects. */
  save(): Promise<void> {
    this.#saving = this.#write().then(
      () => {
        this.#cancelRetry();
        this.#hasFailed = false;
      },
      (error: Error) => {
        this.#cancelRetry();
        if (!this.#hasFailed) this.#onFailure(error);
        this.#hasFailed = true;
        if (!this.#isStopped)
          this.#cancelRetry = this.#clock.after(SAVE_RETRY_MS, () => void this.save());
      },
    );
    return this.#saving;
  }

  /** Ends the retries, with a last attempt if the state is unsaved. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#cancelRetry();
    await this.#saving;
    if (this.#hasFailed) await this.save();
  }
}
