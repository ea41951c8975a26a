import { isRevoked } from "../../../../shared/core/trust.ts";
import type { Authority } from "../../identity/core/authority.ts";
import { removedNatsServerNames } from "../../identity/core/nats-members.ts";

export interface UnlistedCallerInfo {
  readonly recoveredAtMs: number;
  /** Whether the caller was removed. If false, the responding replica may just not know of the caller's join yet. */
  readonly wasRemoved: boolean;
}

/**
 * Reports whether an unlisted caller was removed. Also checks the names of removed NATS servers, because a revocation
 * expires after about a month.
 */
export function describeUnlistedCaller(
  authority: Authority,
  caller: { readonly holder: string; readonly memberName: string },
): UnlistedCallerInfo {
  const revoked = authority.revoked.map(({ name }) => name);
  return {
    recoveredAtMs: authority.recoveredAtMs ?? 0,
    wasRemoved:
      isRevoked({ revoked }, caller.holder) ||
      removedNatsServerNames(authority).includes(caller.memberName),
  };
}

/** Returns why this replica must stop, if it must. Claims from peers that missed the last rebuild are ignored. */
export function whyExcluded(
  { recoveredAtMs = 0 }: Authority,
  peer: UnlistedCallerInfo,
): string | undefined {
  if (peer.recoveredAtMs > recoveredAtMs)
    return "this replica was revoked when the cluster was rebuilt with `weir init --cluster --alone`";
  return peer.recoveredAtMs === recoveredAtMs && peer.wasRemoved
    ? "this replica was revoked"
    : undefined;
}
