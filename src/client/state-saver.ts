import type { Clock } from "../ports/clock.ts";
import type { Knowledge, LastKnownGood } from "../ports/last-known-good.ts";
import type { Log } from "../ports/log.ts";

/** A crash loses at most the changes of this time, and constant changes cost at most one write in it. */
export const SAVE_DELAY_MS = 2_000;

/** Keeps the last-known-good file up to date with the agent's endpoints. */
export class StateSaver {
  readonly #store: LastKnownGood;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #content: () => Knowledge;
  #cancelTimer: (() => void) | undefined;
  #isDirty = false;
  #writing: Promise<void> | undefined;
  #hasFailed = false;
  #isStopped = false;

  constructor(options: {
    readonly store: LastKnownGood;
    readonly clock: Clock;
    readonly log: Log;
    readonly content: () => Knowledge;
  }) {
    this.#store = options.store;
    this.#clock = options.clock;
    this.#log = options.log;
    this.#content = options.content;
  }

  changed(): void {
    this.#isDirty = true;
    if (this.#writing === undefined) this.#schedule();
  }

  /** Saves pending changes, after the write that may be in progress. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#cancelTimer?.();
    await this.#writing;
    if (this.#isDirty) await this.#save();
  }

  #schedule(): void {
    this.#cancelTimer ??= this.#clock.after(SAVE_DELAY_MS, () => {
      this.#cancelTimer = undefined;
      // `#save` never rejects; it logs failures.
      this.#writing = this.#save().then(() => {
        this.#writing = undefined;
        if (this.#isDirty && !this.#isStopped) this.#schedule();
      });
    });
  }

  async #save(): Promise<void> {
    this.#isDirty = false;
    try {
      await this.#store.save(this.#content());
      this.#hasFailed = false;
    } catch (error) {
      const message =
        "cannot save the known endpoints; if this agent restarts while no control plane is reachable, its requests fail";
      if (!this.#hasFailed) this.#log.warn({ error: String(error) }, message);
      this.#hasFailed = true;
      this.#isDirty = true;
    }
  }
}
