import {
  type Blocker,
  isBlocking,
  type PendingAgent,
  toPendingAgent,
} from "../discovery/core/drain-state/blocker.ts";
import type {
  PendingAgentsAnswer,
  PendingAgentsQuery,
} from "../discovery/core/drain-state/drain-question.ts";
import type { Discovery } from "../discovery/discovery.ts";
import type { Peers } from "../replication/peers.ts";
import type { ServiceKey } from "../shared/core/names.ts";
import type { Clock } from "../shared/timing/clock.ts";
import type { DrainResult } from "./core/drain-result.ts";
import { type DrainVerdict, drainVerdict } from "./core/drain-verdict.ts";
import { PeerDrainPoller } from "./drain-polls.ts";

/** How often to poll peers and to check timeouts, such as a disconnected agent's 30 s or the settling period. */
const RECHECK_MS = 250;

/** The first delay between checks; it doubles each time. Most agents release an instance within milliseconds. */
const FIRST_RECHECK_MS = 10;

export interface ClusterWaitOptions {
  readonly clock: Clock;
  readonly discovery: Discovery;
  readonly replicaId: string;
  readonly settlesAtMs: number;
  readonly peers: Peers;
}

/** What one wait asks every replica. */
export interface Inquiry<Query extends PendingAgentsQuery> {
  readonly service: ServiceKey;
  /** The agents that are known to be missing before any replica has answered. */
  readonly lostAgentIds?: readonly string[];
  query(lostAgentIds: readonly string[]): Query;
  /** Returns this replica's answer. */
  answer(query: Query): PendingAgentsAnswer;
  /** Called after each check that leaves the wait open. */
  blocked?(pending: readonly PendingAgent[]): void;
}

/** Polls all replicas until none of them has an agent to wait for. */
export class ClusterWait {
  readonly #options: ClusterWaitOptions;
  readonly #checks = new Map<ServiceKey, Set<() => void>>();

  constructor(options: ClusterWaitOptions) {
    this.#options = options;
    options.discovery.onProgress((key) => {
      for (const check of this.#checks.get(key) ?? []) check();
    });
  }

  /** A replica that has just started cannot speak for agents that have not reconnected yet. */
  startUpBlockers(): Blocker[] {
    const { discovery, settlesAtMs, clock, replicaId: id } = this.#options;
    if (discovery.knowledge.knowsOwnAgents) return [];
    return [
      { id, cause: "replica-starting", settlesInMs: Math.max(1, settlesAtMs - clock.nowMs()) },
    ];
  }

  until<Query extends PendingAgentsQuery>(
    inquiry: Inquiry<Query>,
    deadlineMs: number,
    signal: AbortSignal,
  ): Promise<DrainResult> {
    const { clock, peers, replicaId } = this.#options;
    const startedMs = clock.nowMs();
    const polls = new PeerDrainPoller(peers, replicaId, clock);
    let { lostAgentIds = [] } = inquiry;
    let waitMs = FIRST_RECHECK_MS;
    return new Promise((resolve) => {
      let cancelTimer: (() => void) | undefined;
      let isFinished = false;
      const finish = (result: DrainResult): void => {
        isFinished = true;
        cancelTimer?.();
        signal.removeEventListener("abort", check);
        this.#remove(inquiry.service, check);
        resolve(result);
      };
      const check = (): void => {
        if (isFinished) return;
        const verdict = this.#verdict(inquiry.answer(inquiry.query(lostAgentIds)), polls);
        ({ lostAgentIds } = verdict);
        const { pending, agentCount } = verdict;
        const waitedMs = clock.nowMs() - startedMs;
        // Even with a deadline of 0, wait for one round of answers from the other replicas.
        const isOver = (waitedMs >= deadlineMs && polls.hasAsked) || signal.aborted;
        const outcome = pending.some(isBlocking) ? "deadline" : "safe";
        if (outcome === "safe" || isOver) finish({ outcome, pending, waitedMs, agentCount });
        else inquiry.blocked?.(pending);
      };
      const recheck = (): void => {
        polls.ask(inquiry.query(lostAgentIds), check);
        const leftMs = deadlineMs - (clock.nowMs() - startedMs);
        const nextMs = leftMs > 0 ? Math.max(1, Math.min(waitMs, leftMs)) : RECHECK_MS;
        cancelTimer = clock.after(nextMs, () => {
          waitMs = Math.min(2 * waitMs, RECHECK_MS);
          recheck();
          check();
        });
      };
      this.#checks.getOrInsert(inquiry.service, new Set()).add(check);
      signal.addEventListener("abort", check);
      recheck();
      check();
    });
  }

  #verdict(own: PendingAgentsAnswer, polls: PeerDrainPoller): DrainVerdict {
    const { discovery, replicaId: id } = this.#options;
    const isolated = discovery.knowledge.knowsLivePeers
      ? []
      : [toPendingAgent({ id, cause: "replica-isolated" })];
    return drainVerdict({ ...own, pending: [...own.pending, ...isolated] }, polls.reports());
  }

  #remove(key: ServiceKey, check: () => void): void {
    const checks = this.#checks.get(key);
    checks?.delete(check);
    if (checks?.size === 0) this.#checks.delete(key);
  }
}
