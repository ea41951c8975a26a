import type { Principal, Verb } from "../../../../ports/authorizer.ts";

/** What the CA's service needs of the control plane's guard. */
export interface IdentityGuard {
  /** @param action for the audit log. @throws MeshError PERMISSION_DENIED */
  allowAll(caller: Principal, verb: Verb, namespace?: string, action?: string): void;
  refusedJoin(peer: string, why: string): void;
}
