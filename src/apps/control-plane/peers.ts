import type { PendingAnswer, PendingQuestion } from "../../core/drains/drain-question.ts";
import type { LeaseKey } from "../../core/registry/registry.ts";
import type { LeaseOutcome } from "../../core/replication/calls.ts";
import type { MemberView } from "../../core/replication/member.ts";

/** Access to the other replicas, for the leases and agents that only they manage. */
export interface Peers {
  /** True when this replica has all records of the reachable replicas. */
  readonly isSynced: boolean;
  /** True while this replica reaches too few peers to know which replicas have failed. */
  readonly isIsolated: boolean;
  members(): readonly MemberView[];
  /** Returns the replicas that have sent nothing since this process started, and that may have clients. */
  unmet(): readonly { readonly replicaId: string; readonly silentMs: number }[];
  /** @returns one outcome for each lease; `undefined` when the owner cannot be reached or does not answer */
  renew(
    replicaId: string,
    leases: readonly LeaseKey[],
  ): Promise<readonly LeaseOutcome[] | undefined>;
  /** Asks a replica which of its agents are pending. Never rejects. @returns the answer, or the reason for its absence */
  pending(replicaId: string, question: PendingQuestion): Promise<PendingAnswer | string>;
}

/** The `Peers` of a standalone replica, which owns all leases. */
export const NO_PEERS: Peers = {
  isSynced: true,
  isIsolated: false,
  members: () => [],
  unmet: () => [],
  renew: () => Promise.resolve(undefined),
  pending: () => Promise.resolve("there are no others"),
};
