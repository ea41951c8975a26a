import type { Log } from "../../../shared/log/log.ts";
import type { LeaderElection } from "../../../shared/nats/leadership.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { HistoryJanitor } from "./janitor.ts";
import type { ResourceStore } from "./resource-store.ts";

export interface LeaderWorkOptions {
  /** Omitted for a standalone replica. */
  readonly cluster?: { readonly leadership?: LeaderElection };
  readonly resourceStore: ResourceStore;
  /** A clock whose wall time is the time that the replicas agree on. */
  readonly clock: Clock;
  readonly log: Log;
}

/** @returns a function that stops the work and releases the lease, and never rejects */
export function startLeaderWork(options: LeaderWorkOptions): () => Promise<void> {
  const { cluster, resourceStore: store, clock, log } = options;
  const leadership = cluster?.leadership;
  if (leadership === undefined) return () => Promise.resolve();
  const janitor = store.shared && new HistoryJanitor({ leadership, store, clock, log });
  return async () => {
    janitor?.stop();
    try {
      await leadership.close();
    } catch (error) {
      log.warn({ err: error }, "the leader lease could not be closed; it expires by itself");
    }
  };
}
