import type { Clock } from "./clock.ts";
import { SerialQueue } from "./serial-queue.ts";

/**
 * The delay before a failed save is retried. The retry should come before an operator frees space and restarts the
 * program, but should not put load on a full disk.
 */
export const SAVE_RETRY_MS = 2_000;

/** Lets a burst of urgent changes share one write. */
const SOON_MS = 50;

/** Saves a state, one write at a time. A failed write is retried, because the next change may be months away. */
export class RetriedSave {
  readonly #clock: Pick<Clock, "after">;
  readonly #write: () => Promise<void>;
  readonly #onFailure: (error: Error) => void;
  readonly #finish: (() => Promise<void> | undefined) | undefined;
  readonly #queue = new SerialQueue();
  /** The write that has not started yet. All saves until its start share it. */
  #next: Promise<void> | undefined;
  #cancelTimer: (() => void) | undefined;
  #cancelSoon: (() => void) | undefined;
  #failure: Error | undefined;
  #isDirty = false;
  #isWriting = false;
  #isStopped = false;

  /**
   * @param write stores the current state
   * @param onFailure is called for the first of consecutive failures
   * @param finish is called by `stop`, after the last write. It must not reject.
   */
  constructor(
    clock: Pick<Clock, "after">,
    write: () => Promise<void>,
    onFailure: (error: Error) => void,
    finish?: () => Promise<void> | undefined,
  ) {
    this.#clock = clock;
    this.#write = write;
    this.#onFailure = onFailure;
    this.#finish = finish;
  }

  get failure(): Error | undefined {
    return this.#failure;
  }

  get isSaved(): boolean {
    return !this.#isDirty && !this.#isWriting;
  }

  /** Resolves after one attempt, and never rejects. */
  save(): Promise<void> {
    this.#isDirty = true;
    this.#next ??= this.#queue.run(() => this.#attempt());
    return this.#next;
  }

  /** Saves after `SAVE_RETRY_MS`, so that constant changes cost at most one write in that time. */
  saveLater(): void {
    this.#isDirty = true;
    if (this.#isWriting || this.#isStopped) return;
    this.#cancelTimer ??= this.#clock.after(SAVE_RETRY_MS, () => void this.save());
  }

  /** Saves almost at once, unless it has done so within `SAVE_RETRY_MS`. It then acts like `saveLater`. */
  saveSoon(): void {
    this.saveLater();
    if (this.#isStopped) return;
    this.#cancelSoon ??= this.#clock.after(SOON_MS, () => {
      this.#cancelSoon = this.#clock.after(SAVE_RETRY_MS, () => {
        this.#cancelSoon = undefined;
      });
      if (this.#isDirty) void this.save();
    });
  }

  /** Resolves when the writes requested so far have ended. */
  finished(): Promise<void> {
    return this.#queue.finished();
  }

  /** Stops retrying, and makes a last attempt if the state is unsaved. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#cancelSoon?.();
    this.#cancelTimer?.();
    await this.finished();
    if (this.#isDirty) await this.save();
    if (this.#finish !== undefined) await this.#queue.run(this.#finish);
  }

  async #attempt(): Promise<void> {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    this.#next = undefined;
    this.#isDirty = false;
    this.#isWriting = true;
    try {
      await this.#write();
      this.#failure = undefined;
    } catch (error) {
      if (this.#failure === undefined) this.#onFailure(error as Error);
      this.#failure = error as Error;
      this.#isDirty = true;
    }
    this.#isWriting = false;
    if (this.#isDirty) this.saveLater();
  }
}
