import type { Clock } from "../../../ports/clock.ts";
import type { Leadership } from "../../../ports/leadership.ts";
import type { Log } from "../../../ports/log.ts";
import type { PolicyStore } from "../../../ports/policy-store.ts";
import { PolicyJanitor } from "../resources/janitor.ts";

export interface LeaderWorkOptions {
  /** Left out by a replica that runs alone: it shares nothing with others. */
  readonly cluster?: { readonly leadership?: Leadership };
  readonly policies: PolicyStore;
  /** With the wall time that replicas agree on. */
  readonly clock: Clock;
  readonly log: Log;
}

/** Starts the work that only the leader does. @returns ends it and releases the lease; never rejects. */
export function startLeaderWork(options: LeaderWorkOptions): () => Promise<void> {
  const { cluster, policies, clock, log } = options;
  const leadership = cluster?.leadership;
  if (leadership === undefined) return () => Promise.resolve();
  const { clearing } = policies;
  const janitor = clearing && new PolicyJanitor({ leadership, policies: clearing, clock, log });
  return async () => {
    janitor?.stop();
    try {
      await leadership.close();
    } catch (error) {
      log.warn({ err: error }, "the leader lease could not be closed; it expires by itself");
    }
  };
}
