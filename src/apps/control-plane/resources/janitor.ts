import type { Log } from "../../../shared/log/log.ts";
import type { LeaderElection } from "../../../shared/nats/leadership.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { findClearableDeletions } from "./core/clearable.ts";
import type { ResourceStore, SharedStore } from "./resource-store.ts";

/** Hourly is often enough, because history is kept for a month. */
const INTERVAL_MS = 60 * 60 * 1_000;

export interface JanitorOptions {
  readonly leadership: Pick<LeaderElection, "term">;
  readonly store: {
    readonly history: Pick<ResourceStore["history"], "latest">;
    readonly shared?: Pick<SharedStore, "clear"> | undefined;
  };
  readonly clock: Clock;
  readonly log: Log;
  /** The interval between runs. Tests shorten it. */
  readonly intervalMs?: number;
}

/**
 * Clears the histories of resources that were deleted long ago. Every replica has a janitor, but only the leader's is
 * active. Two concurrent leaders are harmless: each write is conditional on a revision and carries the term.
 */
export class HistoryJanitor {
  readonly #options: JanitorOptions;
  #cancel: () => void = () => undefined;
  #isStopped = false;

  constructor(options: JanitorOptions) {
    this.#options = options;
    this.#schedule();
  }

  /** Does not cancel a write in flight; closing the store ends that write. */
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
    for (const over of findClearableDeletions(store.history.latest(), clock.wallMs())) {
      // Checked before each write, because leadership may be lost during a slow write.
      const term = leadership.term();
      if (term === undefined || this.#isStopped) break;
      if (await store.shared?.clear(over, term)) clearedCount++;
    }
    if (clearedCount > 0) log.info({ clearedCount }, "cleared histories of deleted policies");
  }
}
