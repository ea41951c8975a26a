import type { PolicyChangeInput } from "../../../api/policy-service.ts";
import type { DrainResult } from "../../../drains/core/drain-result.ts";
import type { Page, PageRequest } from "../../../registry/page.ts";
import type { ResourceName } from "../../../shared/core/resource.ts";
import type { Principal } from "../../../shared/listener/authorizer.ts";
import type { Revision } from "./core/revision.ts";

export interface SubmittedResource extends ResourceName {
  /** JSON, not validated yet. */
  readonly spec: string;
  readonly etag: string;
  /** The label for this resource in error messages; `""` to use its name. */
  readonly source: string;
  /** Whether the resource is copied from another server's store. */
  readonly isImported?: boolean | undefined;
}

/** The result of a change. With `isValidateOnly`, a revision that would be new has the number 0. */
export interface ResourceChangeResult {
  readonly revision: Revision;
  readonly formerSpec: string | undefined;
  /** Explains why the resource was left unchanged. */
  readonly whyKept?: string;
}

export interface KindListing {
  readonly name: string;
  readonly description: string;
  readonly jsonSchema: string;
}

/** The resource API that all protocols share. Methods throw MeshError: see `weir.v1.ResourceService`. */
export interface ResourceService {
  apply(
    caller: Principal,
    wanted: readonly SubmittedResource[],
    change: Omit<PolicyChangeInput, "etag">,
  ): Promise<ResourceChangeResult[]>;
  get(caller: Principal, name: ResourceName): Revision;
  /** An empty `kind` or `namespace` matches all. */
  list(caller: Principal, kind: string, namespace: string, page: PageRequest): Page<Revision>;
  delete(
    caller: Principal,
    name: ResourceName,
    change: PolicyChangeInput,
  ): Promise<ResourceChangeResult>;
  history(caller: Principal, name: ResourceName): readonly Revision[];
  rollback(
    caller: Principal,
    name: ResourceName,
    revision: number,
    change: PolicyChangeInput,
  ): Promise<ResourceChangeResult>;
  wait(
    caller: Principal,
    name: ResourceName,
    revision: number,
    limits: { readonly deadlineMs: number; readonly signal: AbortSignal },
  ): Promise<DrainResult>;
  kinds(caller: Principal): KindListing[];
  /** A problem or limitation of the store; `""` when there is none. */
  readonly warning: string;
}
