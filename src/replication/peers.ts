import type {
  PendingAgentsAnswer,
  PendingAgentsQuery,
} from "../discovery/core/drain-state/drain-question.ts";
import type { LeaseOwners } from "../registry/renewals.ts";
import type { MemberView } from "./core/tracked-replica.ts";

/** Access to the other replicas, for the leases and agents that only they manage. */
export interface Peers extends LeaseOwners {
  members(): readonly MemberView[];
  /** Returns the replicas that have sent nothing since this process started, and that may have clients. */
  unmet(): readonly { readonly replicaId: string; readonly silentMs: number }[];
  /** Asks a replica which of its agents are pending. Never rejects. @returns the answer, or the reason for its absence */
  pending(replicaId: string, question: PendingAgentsQuery): Promise<PendingAgentsAnswer | string>;
}

/** A standalone replica owns all leases. */
export const NO_PEERS: Peers = {
  hasReachableRecords: true,
  members: () => [],
  unmet: () => [],
  renew: () => Promise.resolve(undefined),
  pending: () => Promise.resolve("there are no others"),
};
