import type { ResourceName } from "../../../../core/resources/resource.ts";
import type { Principal } from "../../../../ports/authorizer.ts";
import type { PolicyChangeFields } from "../../../../ports/policy-service.ts";
import type { DrainResult, Page, PageRequest } from "../../../../ports/registry-service.ts";
import type { Revision } from "../core/revision.ts";

/** A resource as a caller wants it. */
export interface WantedResource extends ResourceName {
  /** JSON, not validated yet. */
  readonly spec: string;
  readonly etag: string;
  /** What messages call it; `""` for its name. */
  readonly source: string;
}

/** The result of a change. With `isValidateOnly`, a revision that would be new has the number 0. */
export interface Changed {
  readonly revision: Revision;
  readonly formerSpec: string | undefined;
  /** Why it was left as it is. */
  readonly whyKept?: string;
}

export interface KindListing {
  readonly name: string;
  readonly description: string;
  readonly jsonSchema: string;
}

/** Resources, as every protocol reaches them. Methods throw MeshError: see `weir.v1.ResourceService`. */
export interface ResourceService {
  apply(
    caller: Principal,
    wanted: readonly WantedResource[],
    change: Omit<PolicyChangeFields, "etag">,
  ): Promise<Changed[]>;
  get(caller: Principal, name: ResourceName): Revision;
  /** `""` stands for every kind, and for every namespace. */
  list(caller: Principal, kind: string, namespace: string, page: PageRequest): Page<Revision>;
  delete(caller: Principal, name: ResourceName, change: PolicyChangeFields): Promise<Changed>;
  history(caller: Principal, name: ResourceName): readonly Revision[];
  rollback(
    caller: Principal,
    name: ResourceName,
    revision: number,
    change: PolicyChangeFields,
  ): Promise<Changed>;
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
