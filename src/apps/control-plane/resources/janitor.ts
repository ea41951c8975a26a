import type { Clock } from "../../../ports/clock.ts";
import type { Leadership } from "../../../ports/leadership.ts";
import type { Log } from "../../../ports/log.ts";
import { clearable } from "./core/clearable.ts";
import type { ResourceStore, SharedStore } from "./ports/resource-store.ts";

/** History that is kept for a month need not be cleared to the minute. */
const INTERVAL_MS = 60 * 60 * 1_000;

export interface JanitorOptions {
  readonly leadership: Pick<Leadership, "term">;
  readonly store: {
    readonly history: Pick<ResourceStore["history"], "latest">;
    readonly shared?: Pick<SharedStore, "clear"> | undefined;
  };
  readonly clock: Clock;
  readonly log: Log;
  /** Shorter in tests. */
  readonly intervalMs?: number;
}

/**
 * Clears the histories of resources that were deleted long ago. Every replica has a janitor, and the leader's works.
 * Two replicas that both believe to lead do no harm: each write names the revision that it was decided for,
 * and carries the term.
 */
export class Janitor {
  readonly #options: JanitorOptions;
  #cancel: () => void = () => undefined;
  #isStopped = false;

  constructor(options: JanitorOptions) {
    this.#options = options;
    this.#schedule();
  }

  /** A write under way ends with the store. */
  stop(): void {
    this.#isStopped = true;
    this.#cancel();
  }

  #schedule(): void {
    const { clock, log, intervalMs = INTERVAL_MS } = this.#options;
    this.#cancel = clock.after(intervalMs, () => {
      this.#round()
        .catch((error: unknown) => log.warn({ err: error }, "old policies could not be cleared"))
        .finally(() => {
          if (!this.#isStopped) this.#schedule();
        });
    });
  }

  async #round(): Promise<void> {
    const { leadership, store, clock, log } = this.#options;
    if (leadership.term() === undefined) return;
    let clearedCount = 0;
    for (const over of clearable(store.history.latest(), clock.wallMs())) {
      // Checked for each: a write may take long enough to lose the lead.
      const term = leadership.term();
      if (term === undefined || this.#isStopped) break;
      if (await store.shared?.clear(over, term)) clearedCount++;
    }
    if (clearedCount > 0) log.info({ clearedCount }, "cleared histories of deleted policies");
  }
}
