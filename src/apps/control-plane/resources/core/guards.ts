import { type ResourceKey, splitResourceKey } from "../../../../shared/core/resource.ts";
import type { NewRevision, Revision } from "./revision.ts";

/**
 * Security resources ("guards"): their loss or rollback could admit an unauthorized caller. Each one's change count is
 * appended to `changeId`, which is signed.
 */
const GUARD_KINDS: readonly string[] = [
  "Access",
  "BackendTls",
  "MeshAccess",
  "NamespaceAccess",
  "Region",
  "Rights",
];

/** Matches the change count at the end of a `changeId`. Request ids never contain `#`. */
const COUNT = /#(\d{1,12})$/;

/** A history whose `kept` method returns a resource's revisions, newest first. */
export interface RetainedRevisions {
  kept(key: ResourceKey): readonly Revision[];
}

export function isSecurityResource(key: ResourceKey): boolean {
  return GUARD_KINDS.includes(splitResourceKey(key).kind);
}

/** Returns the count at the end of `changeId`; 0 for a change by an earlier release or by a NATS client. */
export function changeCountOf({ changeId }: Pick<NewRevision, "changeId">): number {
  return Number(COUNT.exec(changeId)?.[1] ?? 0);
}

export function withoutChangeCount(changeId: string): string {
  return changeId.replace(COUNT, "");
}

export function maxChangeCount(revisions: readonly Revision[]): number {
  return Math.max(0, ...revisions.map(changeCountOf));
}

/** Returns `changeId`, with the next change count appended if the resource is a security resource. */
export function withNextChangeCount(
  changeId: string,
  key: ResourceKey,
  history: RetainedRevisions,
): string {
  return isSecurityResource(key)
    ? `${changeId}#${maxChangeCount(history.kept(key)) + 1}`
    : changeId;
}

export interface IncomingRevision {
  readonly revision: Revision;
  /**
   * Whether the revision is signed. Only a revision that deletes a resource can be unsigned here, because all other
   * unsigned revisions are rejected earlier.
   */
  readonly isSigned: boolean;
  /** The known revisions of the same resource in the same store. */
  readonly known: readonly Revision[];
}

/** Whether a replica wrote this stored revision of a security resource, and the revision is not a replay. */
export function isAuthenticRevision({ revision, isSigned, known }: IncomingRevision): boolean {
  if (known.some((one) => one.revision === revision.revision && one.spec === revision.spec))
    return true;
  const below = known.filter((one) => one.revision < revision.revision);
  const [count, former] = [changeCountOf(revision), maxChangeCount(below)];
  if (count > 0) return isSigned && count >= former;
  if (isSigned) return former === 0;
  return below.toSorted((a, b) => b.revision - a.revision)[0]?.spec === undefined;
}

/** Whether replacing `own` with `stored` would remove or revert a security resource. */
export function revertsSecurityChange(own: Revision, stored: Revision | undefined): boolean {
  if (!isSecurityResource(own.key) || own.spec === stored?.spec) return false;
  return stored === undefined || changeCountOf(stored) < changeCountOf(own);
}
