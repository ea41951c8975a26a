import { REPLICA_FEATURES, type ReplicaCapability } from "../model/capabilities.ts";
import { isLive } from "../model/replica-state.ts";
import type { MemberView } from "./member.ts";

/** A replica that was stopped for its upgrade may return with the old release; after this long it counts as retired. */
export const RETIRED_AFTER_MS = 600_000;

/** A feature that needs all replicas, and is not in force yet. */
export interface WaitingFeature {
  readonly capability: string;
  /** Those that lack the capability; empty when this replica cannot tell. */
  readonly replicaIds: readonly string[];
  /** For operators: what waits, and for what. */
  readonly message: string;
}

export interface GateFacts {
  /** The other replicas. */
  readonly members: readonly MemberView[];
  /** False just after a start and while cut off: a replica that lacks the capability may be unheard. */
  readonly isListComplete: boolean;
}

/** @returns `undefined` when every replica has the capability. */
export function waitingFor(
  capability: ReplicaCapability,
  { members, isListComplete }: GateFacts,
): WaitingFeature | undefined {
  const replicaIds = members
    .filter(({ state, silentMs }) => isLive(state) || silentMs < RETIRED_AFTER_MS)
    .filter(({ capabilities }) => !capabilities.includes(capability))
    .map(({ origin }) => origin.replicaId)
    .sort();
  if (replicaIds.length === 0 && isListComplete) return undefined;
  const until =
    replicaIds.length === 0
      ? "this replica has reached the other replicas over NATS; `weir check` shows whether NATS is available"
      : `these replicas are upgraded, or have been offline for ${RETIRED_AFTER_MS / 60_000} minutes: ${replicaIds.join(", ")}`;
  const message = `${REPLICA_FEATURES[capability]} (${capability}) waits until ${until}`;
  return { capability, replicaIds, message };
}
