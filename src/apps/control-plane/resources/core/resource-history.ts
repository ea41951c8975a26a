import { hash64 } from "../../../../core/model/hash.ts";
import { utf8Length } from "../../../../core/model/text.ts";
import { MAX_TOTAL_BYTES, type ResourceKey } from "../../../../core/resources/resource.ts";
import { withoutCount } from "./guards.ts";
import { MAX_REVISIONS, type Revision } from "./revision.ts";
import { TermGate } from "./term-gate.ts";

/** Of the revisions that were replaced; beyond it the oldest are forgotten. */
export const MAX_HISTORY_BYTES = MAX_TOTAL_BYTES;

/** What a revision takes beside its spec. */
const REVISION_BYTES = 200;

/** The resources of a store with their latest revisions. Revisions may arrive in any order; the highest wins. */
export class ResourceHistory {
  /** The resources in force, and the bytes of their specs. */
  readonly usage = { count: 0, bytes: 0 };
  /** Newest first. */
  readonly #histories = new Map<ResourceKey, readonly Revision[]>();
  /** In the order in which they were replaced. */
  readonly #replaced = new Set<Revision>();
  #replacedBytes = 0;
  #lastRevision = 0;
  readonly #terms = new TermGate();

  constructor(revisions: Iterable<Revision> = []) {
    for (const revision of revisions) this.record(revision);
  }

  get lastRevision(): number {
    return this.#lastRevision;
  }

  /** The highest leader term seen so far; 0 for none. */
  get highestTerm(): number {
    return this.#terms.highest;
  }

  /** The revision in force; `undefined` when there is none. */
  get(key: ResourceKey): Revision | undefined {
    const newest = this.newest(key);
    return newest?.spec === undefined ? undefined : newest;
  }

  /** The newest revision, which may be a deletion. */
  newest(key: ResourceKey): Revision | undefined {
    return this.#histories.get(key)?.[0];
  }

  /** The revisions in force, in no particular order. */
  list(): Revision[] {
    return this.latest().filter(({ spec }) => spec !== undefined);
  }

  /** The newest revision of each resource, deletions included. */
  latest(): Revision[] {
    return [...this.#histories.values()].flatMap(([newest]) => newest ?? []);
  }

  /** Newest first; empty when the resource never existed, or its history was cleared. */
  of(key: ResourceKey): readonly Revision[] {
    return this.kept(key).filter(({ clearedInTerm }) => clearedInTerm === undefined);
  }

  /** The same, with the marker of a cleared history. */
  kept(key: ResourceKey): readonly Revision[] {
    return this.#histories.get(key) ?? [];
  }

  /** What an earlier attempt of a change stored, also if others have changed the resource since. */
  madeBy({ key, changeId }: Pick<Revision, "key" | "changeId">): Revision | undefined {
    if (changeId === "") return undefined;
    return this.of(key).find((one) => withoutCount(one.changeId) === changeId);
  }

  /** Every kept revision, oldest first: replayed in this order, terms are judged as they were at first. */
  revisions(): Revision[] {
    return [...this.#histories.values()].flat().sort((a, b) => a.revision - b.revision);
  }

  /** Equal at two replicas when the same changes are in force. */
  digest(): string {
    let sum = 0n;
    for (const { key, changeId, changedAtMs } of this.list()) {
      sum += hash64(`${key} ${changeId} ${changedAtMs}`);
    }
    return BigInt.asUintN(64, sum).toString(16);
  }

  /** @returns whether the revision in force may have changed. */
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

  /** For a store that no other replica reads, which needs no marker. */
  forget(key: ResourceKey): void {
    this.#set(key, []);
  }

  #set(key: ResourceKey, history: readonly Revision[]): void {
    const former = this.#histories.get(key) ?? [];
    if (former[0] !== history[0]) {
      this.#count(former[0], -1);
      this.#count(history[0], 1);
    }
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
  }

  /** Clears nothing for a former leader: its revision counts as an ordinary deletion. */
  #admitted(revision: Revision): Revision {
    const { clearedInTerm, ...rest } = revision;
    return clearedInTerm === undefined || this.#terms.admits(clearedInTerm) ? revision : rest;
  }
}

function sizeOf({ spec }: Revision): number {
  return REVISION_BYTES + utf8Length(spec ?? "");
}
