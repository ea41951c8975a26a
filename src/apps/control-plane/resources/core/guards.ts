import { type ResourceKey, splitResourceKey } from "../../../../core/resources/resource.ts";
import type { NewRevision, Revision } from "./revision.ts";

/**
 * Guards are the resources whose loss or former value would let a caller in. The changes of each are counted, at the
 * end of `changeId`: the signature of every release covers that field, and earlier releases carry it along.
 */
const GUARD_KINDS: readonly string[] = ["Access", "BackendTls", "Rights"];

/** No request id has this character. */
const COUNT = /#(\d{1,12})$/;

/** What is kept of one resource, newest first. */
export interface Kept {
  kept(key: ResourceKey): readonly Revision[];
}

export function isGuard(key: ResourceKey): boolean {
  return GUARD_KINDS.includes(splitResourceKey(key).kind);
}

/** 0 for a change that an earlier release or a client of NATS made. */
export function countOf({ changeId }: Pick<NewRevision, "changeId">): number {
  return Number(COUNT.exec(changeId)?.[1] ?? 0);
}

export function withoutCount(changeId: string): string {
  return changeId.replace(COUNT, "");
}

export function highestCount(revisions: readonly Revision[]): number {
  return Math.max(0, ...revisions.map(countOf));
}

/** The id of the next change of a resource. */
export function counted(changeId: string, key: ResourceKey, history: Kept): string {
  return isGuard(key) ? `${changeId}#${highestCount(history.kept(key)) + 1}` : changeId;
}

/** The changes of all guards. It only grows, since a deletion stays; so one number shows that none is missing. */
export function totalCount(history: Kept & { latest(): Revision[] }): number {
  const guards = history.latest().filter(({ key }) => isGuard(key));
  return guards.reduce((sum, { key }) => sum + highestCount(history.kept(key)), 0);
}

export interface Arrival {
  readonly revision: Revision;
  /** Only a deletion gets here without a signature. */
  readonly isSigned: boolean;
  /** What is known of that resource in the same store. */
  readonly known: readonly Revision[];
  /** Such a replica counts nothing, and applies whatever is deleted. */
  readonly hasEarlierReplica: boolean;
}

/** Whether a stored revision of a guard is a replica's change, and no copy of a former one. */
export function isGenuine({ revision, isSigned, known, hasEarlierReplica }: Arrival): boolean {
  if (known.some((one) => one.revision === revision.revision && one.spec === revision.spec))
    return true;
  const below = known.filter((one) => one.revision < revision.revision);
  const [count, former] = [countOf(revision), highestCount(below)];
  if (count > 0) return isSigned && count >= former;
  if (hasEarlierReplica) return true;
  if (isSigned) return former === 0;
  return below.toSorted((a, b) => b.revision - a.revision)[0]?.spec === undefined;
}

/** Whether taking `stored` in place of `own` would remove a guard, or take it back. */
export function isUndone(own: Revision, stored: Revision | undefined): boolean {
  if (!isGuard(own.key) || own.spec === stored?.spec) return false;
  return stored === undefined || countOf(stored) < countOf(own);
}
