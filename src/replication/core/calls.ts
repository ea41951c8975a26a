import type {
  PendingAgentsAnswer,
  PendingAgentsQuery,
} from "../../discovery/core/drain-state/drain-question.ts";
import type { LeaseOutcome } from "../../registry/core/lease.ts";
import type { LeaseKey } from "../../registry/core/registry.ts";
import type { ReplicaRun } from "../../shared/core/origin.ts";

/** The maximum number of leases per call. At up to about 300 bytes each, they stay far below the bus's message limit. */
export const MAX_LEASES_PER_CALL = 500;

/** A call from one replica to another. The replica that received the client's request has already authorized it. */
export interface ReplicaCall {
  readonly type: "call";
  readonly origin: ReplicaRun;
  readonly ask: ReplicaCallRequest;
}

export interface ReplicaCallReply {
  readonly type: "call-reply";
  readonly origin: ReplicaRun;
  readonly answer: ReplicaCallAnswer;
}

export type ReplicaCallRequest =
  | { readonly kind: "renew"; readonly leases: readonly LeaseKey[] }
  | { readonly kind: "pending"; readonly question: PendingAgentsQuery };

export type ReplicaCallAnswer =
  | { readonly kind: "renew"; readonly outcomes: readonly LeaseOutcome[] }
  | ({ readonly kind: "pending" } & PendingAgentsAnswer)
  | { readonly kind: "failure"; readonly message: string };
