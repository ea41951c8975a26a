import type { InstanceId, RegistrationId, ServiceKey } from "../model/names.ts";
import type { ResourceKey } from "../resources/resource.ts";
import type { PendingAgent } from "./drain-barrier.ts";

/** Agents listed in one call or reply: at most some 350 bytes each. */
export const MAX_NAMED_AGENTS = 1_000;

/** Asks which of a replica's agents may still use a draining instance. */
export interface DrainQuestion {
  readonly service: ServiceKey;
  readonly instanceId: InstanceId;
  readonly registrationId: RegistrationId;
  /** The operator's decision that drained it. */
  readonly operatorRevision: number;
}

/** Asks which of a replica's agents lack a revision of one of the service's resources. */
export interface DeliveryQuestion {
  readonly service: ServiceKey;
  readonly resource: { readonly key: ResourceKey; readonly revision: number };
}

export type PendingQuestion = (DrainQuestion | DeliveryQuestion) & {
  /** Agents whose streams to other replicas broke; the answer lists those that are connected there now. */
  readonly lostAgentIds: readonly string[];
};

/** One replica's part of a drain. */
export interface PendingAnswer {
  /** At most `MAX_NAMED_AGENTS` of them. */
  readonly pending: readonly PendingAgent[];
  /** How many others are pending. */
  readonly moreCount: number;
  /** Agents that watch the service there, or did until a moment ago. */
  readonly agentCount: number;
  /** Those of `lostAgentIds` that watch the service there. */
  readonly backAgentIds: readonly string[];
}
