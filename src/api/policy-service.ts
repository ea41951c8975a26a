import type { Page, PageRequest } from "../registry/page.ts";
import type { PolicyRevision, ServicePolicy } from "../routing/core/service-policy.ts";
import type { ServiceKey } from "../shared/core/names.ts";
import type { Principal } from "../shared/listener/authorizer.ts";

export interface PolicyChangeRequest {
  /** The expected etag; `none` if the policy must not exist yet; `""` for no precondition. */
  readonly etag: string;
  /** Requests a dry run, which returns the result without changing anything. */
  readonly isValidateOnly: boolean;
  /** An idempotency key that is the same across retries; `""` treats the request as new. */
  readonly requestId: string;
  readonly changedBy: string;
}

/** The fields of a policy write that the caller supplies. `changedBy` comes from the caller's identity. */
export type PolicyChangeInput = Omit<PolicyChangeRequest, "changedBy">;

/** The protocol-independent API for policies. All methods throw PERMISSION_DENIED for an unauthorised caller. */
export interface PolicyService {
  /** @throws MeshError INVALID_ARGUMENT, ETAG_MISMATCH, LIMIT_REACHED, STORAGE_FAILED */
  apply(
    caller: Principal,
    policy: ServicePolicy,
    change: PolicyChangeInput,
  ): Promise<PolicyRevision>;
  /** @throws MeshError POLICY_NOT_FOUND */
  get(caller: Principal, key: ServiceKey): PolicyRevision;
  /** @param namespace `""` for all namespaces */
  list(caller: Principal, namespace: string, page: PageRequest): Page<PolicyRevision>;
  /** @throws MeshError POLICY_NOT_FOUND, ETAG_MISMATCH, STORAGE_FAILED */
  delete(caller: Principal, key: ServiceKey, change: PolicyChangeInput): Promise<void>;
  /** Lists the policy's revisions, newest first. @throws MeshError POLICY_NOT_FOUND, STORAGE_FAILED */
  history(caller: Principal, key: ServiceKey): Promise<readonly PolicyRevision[]>;
  /** Stores an earlier revision's content as a new revision. @throws MeshError as `apply` and `history` */
  rollback(
    caller: Principal,
    key: ServiceKey,
    revision: number,
    change: PolicyChangeInput,
  ): Promise<PolicyRevision>;
  /** The policy store's current problem; `""` if there is none. */
  readonly warning: string;
}
