import type { PermissionVerb, Principal } from "../../../shared/listener/authorizer.ts";

export interface IdentityGuard {
  /** @param action a description for the audit log @throws MeshError PERMISSION_DENIED */
  allowAll(caller: Principal, verb: PermissionVerb, namespace?: string, action?: string): void;
  refusedJoin(peer: string, why: string): void;
}
