import { MeshError } from "../../../../shared/core/mesh-error.ts";
import {
  MISSING_RESOURCE_ETAG,
  type ResourceKey,
  serviceOfResource,
  splitResourceKey,
} from "../../../../shared/core/resource.ts";

/** A change before the store has numbered it. */
export interface NewRevision {
  readonly key: ResourceKey;
  /** Canonical JSON; `undefined` when this revision deleted the resource. */
  readonly spec: string | undefined;
  /** Milliseconds since 1970. */
  readonly changedAtMs: number;
  /** The caller's name, as the server authenticated it. */
  readonly changedBy: string;
  /** Identifies one change, so that a retry is recognised. */
  readonly changeId: string;
  /** The term of the leader that cleared the earlier revisions, long after the resource was deleted. */
  readonly clearedInTerm?: number | undefined;
}

/** One stored change of a resource. */
export interface Revision extends NewRevision {
  /** Incremented with every change of any resource in the store, from 1. */
  readonly revision: number;
  /** Opaque: identifies the store and its revision. */
  readonly etag: string;
}

/** The revisions kept per resource, including the current one. Enough for months of manual changes. */
export const MAX_REVISIONS = 20;

export const POLICY_KIND = "Policy";

/** The etag includes the store's identity, because a new store counts from 1 again. */
export function assignRevision(
  change: NewRevision,
  revision: number,
  storeIdentity: number,
): Revision {
  return { ...change, revision, etag: etagOf(storeIdentity, revision) };
}

export function isOfStore({ etag, revision }: Revision, storeIdentity: number): boolean {
  return etag === etagOf(storeIdentity, revision);
}

function etagOf(storeIdentity: number, revision: number): string {
  return `${storeIdentity.toString(36)}-${revision}`;
}

/** Whether this is a Policy with only `balancing`, which depends on no instance. */
export function isBalancingOnlyPolicy({ key, spec }: Pick<NewRevision, "key" | "spec">): boolean {
  if (splitResourceKey(key).kind !== POLICY_KIND) return false;
  return spec === undefined || Object.keys(JSON.parse(spec) as object).join() === "balancing";
}

/** For example, `the Policy of shop/orders`. */
export function describeResourceKey(key: ResourceKey): string {
  return `the ${splitResourceKey(key).kind} of ${serviceOfResource(key)}`;
}

/** @param expected an etag, `MISSING_RESOURCE_ETAG` for "must not exist", or `""` for any state. */
export function matchesExpectedEtag(expected: string, present: Revision | undefined): boolean {
  return expected === "" || expected === (present?.etag ?? MISSING_RESOURCE_ETAG);
}

/** Creates the error for a resource that changed after the caller read it, or that the caller never read. */
export function etagMismatch(
  key: ResourceKey,
  expected: string,
  present: Revision | undefined,
): MeshError {
  const what = `${describeResourceKey(key)} ${whatChanged(expected, present)}`;
  const fix = "read it again, and repeat the change with its new etag";
  return new MeshError("ETAG_MISMATCH", `${what}; ${fix}`, {
    info: { key: serviceOfResource(key), expected, etag: present?.etag ?? MISSING_RESOURCE_ETAG },
  });
}

function whatChanged(expected: string, present: Revision | undefined): string {
  if (present === undefined) return "no longer exists";
  if (expected === MISSING_RESOURCE_ETAG) return `exists already, by ${present.changedBy}`;
  return `was changed by ${present.changedBy} after it was read`;
}
