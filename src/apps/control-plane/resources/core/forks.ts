import { countOf, isUndone, totalCount } from "./guards.ts";
import type { ResourceHistory } from "./resource-history.ts";
import { described, type NewRevision, type Revision } from "./revision.ts";

/** A shared store's identity and progress. */
export interface StoreAt {
  readonly identity: number;
  readonly lastRevision: number;
}

/** What a replica knew before it asked the shared store. */
export interface Known extends StoreAt {
  readonly latest: readonly Revision[];
}

/** What the shared store holds. */
export interface Found extends StoreAt {
  /** It got its identity when an operator repaired it: replicas that knew an earlier one take its content. */
  readonly isRepaired: boolean;
  readonly history: ResourceHistory;
}

/** Why the shared store is not the continuation of what the replica knew; `""` when it is. */
export function whyForked(known: Known, found: Found): string {
  if (known.lastRevision === 0 || (found.isRepaired && found.identity > known.identity)) return "";
  if (found.identity !== known.identity) return "was recreated";
  if (found.lastRevision < known.lastRevision) {
    return `is at revision ${found.lastRevision}, but this server has seen ${known.lastRevision}`;
  }
  const [first, ...more] = known.latest.filter((own) => isLost(own, found.history.newest(own.key)));
  if (first === undefined) return "";
  const others = more.length === 0 ? "" : `, and ${more.length} more changes`;
  return `lacks revision ${first.revision} of ${described(first.key)}${others}`;
}

/**
 * The same where any client of the store may have replaced it, or called it repaired.
 * @param leastCount changes of guards that the cluster is known to have made
 */
export function whyUnguarded(known: Known, { history }: Found, leastCount: number): string {
  const undone = known.latest.find((own) => isUndone(own, history.newest(own.key)));
  if (undone !== undefined) return `lacks the last change of ${described(undone.key)}`;
  const missing = known.lastRevision === 0 ? leastCount - totalCount(history) : 0;
  return missing > 0 ? `lacks changes of an Access, a BackendTls or Rights (${missing})` : "";
}

function isLost(own: Revision, stored: Revision | undefined): boolean {
  if (stored !== undefined && stored.revision > own.revision) return false;
  return own.spec !== stored?.spec || (own.spec !== undefined && own.revision !== stored?.revision);
}

/**
 * What to write, in this order, so that the shared store has a replica's resources and their history.
 * Resources that only the store knows stay, and so do its later changes of guards.
 */
export function repairs(own: ResourceHistory, stored: ResourceHistory): NewRevision[] {
  return own.latest().flatMap((newest) => {
    if (newest.spec === stored.get(newest.key)?.spec && stored.newest(newest.key)) return [];
    if (countOf(stored.newest(newest.key) ?? newest) > countOf(newest)) return [];
    const present = new Set(stored.of(newest.key).map(({ changeId }) => changeId));
    const missing = own
      .of(newest.key)
      .filter((one) => one !== newest && !present.has(one.changeId));
    return [...missing.reverse(), newest].map(({ revision: _, etag: __, ...change }) => change);
  });
}
