import { hash64 } from "../../../../shared/core/hash.ts";
import {
  MAX_TOTAL_SPEC_BYTES,
  type ResourceKey,
  splitResourceKey,
} from "../../../../shared/core/resource.ts";
import { utf8Length } from "../../../../shared/core/text.ts";
import { changeCountOf, isSecurityResource, maxChangeCount, withoutChangeCount } from "./guards.ts";
import { LeaderTermFence } from "./leader-term-fence.ts";
import { MAX_REVISIONS, type Revision } from "./revision.ts";

/** The byte budget for superseded revisions. The oldest are evicted when it is exceeded. */
export const MAX_HISTORY_BYTES = MAX_TOTAL_SPEC_BYTES;

/** The size of a revision, excluding its spec. */
const REVISION_BYTES = 200;

/** The resources of a store with their latest revisions. Revisions may arrive in any order; the highest wins. */
export class ResourceHistory {
  /** The number of existing resources, and the total size of their specs. */
  readonly usage = { count: 0, bytes: 0 };
  /** Newest first. */
  readonly #histories = new Map<ResourceKey, readonly Revision[]>();
  /** Superseded revisions, in the order in which they were superseded. */
  readonly #replaced = new Set<Revision>();
  #replacedBytes = 0;
  #lastRevision = 0;
  #digest = 0n;
  readonly #kindCounts = new Map<string, number>();
  #securityChanges = 0;
  readonly #uncounted = new Map<ResourceKey, Revision>();
  readonly #terms = new LeaderTermFence();

  constructor(revisions: Iterable<Revision> = []) {
    for (const revision of revisions) this.record(revision);
  }

  get lastRevision(): number {
    return this.#lastRevision;
  }

  /** The highest leader term seen; 0 if there was none. */
  get highestTerm(): number {
    return this.#terms.highest;
  }

  /** The sum of the change counts of all security resources, even deleted ones. A lower sum reveals a missing change. */
  get securityChanges(): number {
    return this.#securityChanges;
  }

  /** The newest revisions of security resources that have no change count. */
  uncounted(): Revision[] {
    return [...this.#uncounted.values()];
  }

  /** The number of existing resources of a kind. */
  countOf(kind: string): number {
    return this.#kindCounts.get(kind) ?? 0;
  }

  /** `undefined` if the resource does not exist or was deleted. */
  get(key: ResourceKey): Revision | undefined {
    const newest = this.newest(key);
    return newest?.spec === undefined ? undefined : newest;
  }

  /** The newest revision, which may be a deletion. */
  newest(key: ResourceKey): Revision | undefined {
    return this.#histories.get(key)?.[0];
  }

  /** Returns the current revision of each existing resource, in no particular order. */
  list(): Revision[] {
    return this.latest().filter(({ spec }) => spec !== undefined);
  }

  /** The newest revision of each resource, deletions included. */
  latest(): Revision[] {
    return [...this.#histories.values()].flatMap(([newest]) => newest ?? []);
  }

  /** Returns a resource's revisions, newest first; empty if it never existed or its history was cleared. */
  of(key: ResourceKey): readonly Revision[] {
    return this.kept(key).filter(({ clearedInTerm }) => clearedInTerm === undefined);
  }

  /** Returns a resource's revisions, newest first, including the marker of a cleared history. */
  kept(key: ResourceKey): readonly Revision[] {
    return this.#histories.get(key) ?? [];
  }

  /** Finds the revision that an earlier attempt of this change stored, even if the resource has changed since. */
  findByChangeId({ key, changeId }: Pick<Revision, "key" | "changeId">): Revision | undefined {
    if (changeId === "") return undefined;
    return this.of(key).find((one) => withoutChangeCount(one.changeId) === changeId);
  }

  /** Returns all retained revisions, oldest first. Replayed in this order, none is rejected for an outdated term. */
  revisions(): Revision[] {
    return [...this.#histories.values()].flat().sort((a, b) => a.revision - b.revision);
  }

  /** Returns a hash of the current revisions, which is equal on replicas that have the same resources. */
  digest(): string {
    return BigInt.asUintN(64, this.#digest).toString(16);
  }

  /** @returns whether the resource's current revision may have changed. */
  record(revision: Revision): boolean {
    const { key } = revision;
    const former = this.#histories.get(key) ?? [];
    this.#lastRevision = Math.max(this.#lastRevision, revision.revision);
    if (former.some((one) => one.revision === revision.revision)) return false;
    const admitted = this.#admitted(revision);
    const all = [...former, admitted].sort((a, b) => b.revision - a.revision);
    const cleared = all.findIndex(({ clearedInTerm }) => clearedInTerm !== undefined);
    const end = cleared < 0 ? MAX_REVISIONS : Math.min(cleared + 1, MAX_REVISIONS);
    this.#set(key, all.slice(0, end));
    for (const oldest of this.#replaced) {
      if (this.#replacedBytes <= MAX_HISTORY_BYTES) break;
      this.#set(oldest.key, this.#histories.get(oldest.key)?.filter((one) => one !== oldest) ?? []);
    }
    return all[0] === admitted;
  }

  /** Removes a resource's history without leaving a marker. Only for a store that no other replica reads. */
  forget(key: ResourceKey): void {
    this.#set(key, []);
  }

  #set(key: ResourceKey, history: readonly Revision[]): void {
    const former = this.#histories.get(key) ?? [];
    if (former[0] !== history[0]) {
      this.#count(former[0], -1);
      this.#count(history[0], 1);
    }
    if (isSecurityResource(key)) this.#countSecurityChanges(key, former, history);
    for (const one of former.slice(1)) {
      if (!history.includes(one) && this.#replaced.delete(one)) this.#replacedBytes -= sizeOf(one);
    }
    for (const one of history.slice(1)) {
      if (!this.#replaced.has(one)) this.#replacedBytes += sizeOf(one);
      this.#replaced.add(one);
    }
    if (history.length === 0) this.#histories.delete(key);
    else this.#histories.set(key, history);
  }

  #count(revision: Revision | undefined, sign: 1 | -1): void {
    if (revision?.spec === undefined) return;
    this.usage.count += sign;
    this.usage.bytes += sign * utf8Length(revision.spec);
    const { key, changeId, changedAtMs } = revision;
    this.#digest += BigInt(sign) * hash64(`${key} ${changeId} ${changedAtMs}`);
    const { kind } = splitResourceKey(key);
    this.#kindCounts.set(kind, this.countOf(kind) + sign);
  }

  #countSecurityChanges(
    key: ResourceKey,
    former: readonly Revision[],
    history: readonly Revision[],
  ): void {
    this.#securityChanges += maxChangeCount(history) - maxChangeCount(former);
    const [newest] = history;
    if (newest !== undefined && changeCountOf(newest) === 0) this.#uncounted.set(key, newest);
    else this.#uncounted.delete(key);
  }

  /** Turns a former leader's request to clear the history into an ordinary deletion. */
  #admitted(revision: Revision): Revision {
    const { clearedInTerm, ...rest } = revision;
    return clearedInTerm === undefined || this.#terms.admits(clearedInTerm) ? revision : rest;
  }
}

function sizeOf({ spec }: Revision): number {
  return REVISION_BYTES + utf8Length(spec ?? "");
}
