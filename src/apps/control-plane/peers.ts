import type { PendingAnswer, PendingQuestion } from "../../core/drains/drain-question.ts";
import type { LeaseKey } from "../../core/registry/registry.ts";
import type { LeaseOutcome } from "../../core/replication/calls.ts";
import type { MemberView } from "../../core/replication/member.ts";

/** The other replicas, for what only they may change or know. */
export interface Peers {
  /** True when this replica has all records of the replicas that it hears. */
  readonly isSynced: boolean;
  /** True while this replica hears too few others to know which are missing. */
  readonly isIsolated: boolean;
  members(): readonly MemberView[];
  /** Those that this run has never heard, and that may have clients. */
  unmet(): readonly { readonly replicaId: string; readonly silentMs: number }[];
  /** @returns one outcome for each lease; `undefined` when the owner cannot be reached or does not answer */
  renew(
    replicaId: string,
    leases: readonly LeaseKey[],
  ): Promise<readonly LeaseOutcome[] | undefined>;
  /** Never rejects. @returns the reason as a text when there is no answer */
  pending(replicaId: string, question: PendingQuestion): Promise<PendingAnswer | string>;
}

/** For a replica that runs alone and owns everything. */
export const NO_PEERS: Peers = {
  isSynced: true,
  isIsolated: false,
  members: () => [],
  unmet: () => [],
  renew: () => Promise.resolve(undefined),
  pending: () => Promise.resolve("there are no others"),
};
