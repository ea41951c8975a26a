import { changeCountOf, revertsSecurityChange } from "./guards.ts";
import type { ResourceHistory } from "./resource-history.ts";
import { describeResourceKey, type NewRevision, type Revision } from "./revision.ts";

export interface StorePosition {
  readonly identity: number;
  readonly lastRevision: number;
}

/** What a replica knew about the shared store before reading it. */
export interface KnownStoreState extends StorePosition {
  readonly latest: readonly Revision[];
}

export interface FetchedStoreState extends StorePosition {
  /**
   * True if an operator's repair gave the store its current identity. Replicas that know an earlier identity then
   * accept the store's content.
   */
  readonly isRepaired: boolean;
  readonly history: ResourceHistory;
}

/** Explains how the shared store diverges from the replica's known state; `""` if it does not diverge. */
export function whyStoreDiverged(known: KnownStoreState, found: FetchedStoreState): string {
  if (known.lastRevision === 0 || (found.isRepaired && found.identity > known.identity)) return "";
  if (found.identity !== known.identity) return "was recreated";
  if (found.lastRevision < known.lastRevision) {
    return `is at revision ${found.lastRevision}, but this server has seen ${known.lastRevision}`;
  }
  const [first, ...more] = known.latest.filter((own) => isLost(own, found.history.newest(own.key)));
  if (first === undefined) return "";
  const others = more.length === 0 ? "" : `, and ${more.length} more changes`;
  return `lacks revision ${first.revision} of ${describeResourceKey(first.key)}${others}`;
}

/**
 * Explains which changes to security resources (Access, BackendTls, Rights) the shared store lacks; `""` if none. Any
 * NATS client may have replaced the store's content or marked the store as repaired.
 * @param leastCount the number of such changes that the cluster is known to have made
 */
export function whySecurityChangeLost(
  known: KnownStoreState,
  { history }: FetchedStoreState,
  leastCount: number,
): string {
  const undone = known.latest.find((own) => revertsSecurityChange(own, history.newest(own.key)));
  if (undone !== undefined) return `lacks the last change of ${describeResourceKey(undone.key)}`;
  const missing = known.lastRevision === 0 ? leastCount - history.securityChanges : 0;
  return missing > 0 ? `lacks changes of an Access, a BackendTls or Rights (${missing})` : "";
}

function isLost(own: Revision, stored: Revision | undefined): boolean {
  if (stored !== undefined && stored.revision > own.revision) return false;
  return own.spec !== stored?.spec || (own.spec !== undefined && own.revision !== stored?.revision);
}

/**
 * Returns the writes, in order, that restore a replica's resources and their history to the shared store. The writes
 * keep resources that only the store has, and the store's newer changes to security resources.
 */
export function planRepairWrites(own: ResourceHistory, stored: ResourceHistory): NewRevision[] {
  return own.latest().flatMap((newest) => {
    if (newest.spec === stored.get(newest.key)?.spec && stored.newest(newest.key)) return [];
    if (changeCountOf(stored.newest(newest.key) ?? newest) > changeCountOf(newest)) return [];
    const present = new Set(stored.of(newest.key).map(({ changeId }) => changeId));
    const missing = own
      .of(newest.key)
      .filter((one) => one !== newest && !present.has(one.changeId));
    return [...missing.reverse(), newest].map(({ revision: _, etag: __, ...change }) => change);
  });
}
