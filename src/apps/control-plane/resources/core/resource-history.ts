import { MeshError } from "../../../../core/model/mesh-error.ts";
import type { ServiceKey } from "../../../../core/model/names.ts";
import {
  ETAG_OF_NONE,
  MAX_POLICIES,
  MAX_REVISIONS,
  type PolicyRevision,
} from "../../../../core/policies/service-policy.ts";
import { TermGate } from "./term-gate.ts";

/** The policies of a store with their latest revisions. Revisions may arrive in any order; the highest wins. */
export class PolicyBook {
  /** Newest first. */
  readonly #histories = new Map<ServiceKey, readonly PolicyRevision[]>();
  #lastRevision = 0;
  readonly #terms = new TermGate();

  get lastRevision(): number {
    return this.#lastRevision;
  }

  /** The policy in force; `undefined` when there is none. */
  get(key: ServiceKey): PolicyRevision | undefined {
    const newest = this.#histories.get(key)?.[0];
    return newest?.policy === undefined ? undefined : newest;
  }

  /** The newest revision, which may be a deletion. */
  newest(key: ServiceKey): PolicyRevision | undefined {
    return this.#histories.get(key)?.[0];
  }

  /** The policies in force, ordered by key. */
  list(): PolicyRevision[] {
    return [...this.#histories.values()]
      .flatMap(([newest]) => (newest?.policy === undefined ? [] : [newest]))
      .sort((a, b) => (a.key < b.key ? -1 : 1));
  }

  /** Newest first; empty when the service never had a policy, or its history was cleared. */
  history(key: ServiceKey): readonly PolicyRevision[] {
    const kept = this.#histories.get(key) ?? [];
    return kept.filter(({ clearedInTerm }) => clearedInTerm === undefined);
  }

  /** The newest revision of each service, deletions included. */
  latest(): PolicyRevision[] {
    return [...this.#histories.values()].flatMap(([newest]) => newest ?? []);
  }

  /** The highest leader term seen so far; 0 for none. */
  get highestTerm(): number {
    return this.#terms.highest;
  }

  /** Every kept revision, oldest first: replayed in this order, terms are judged as they were at first. */
  revisions(): PolicyRevision[] {
    return [...this.#histories.values()].flat().sort((a, b) => a.revision - b.revision);
  }

  /** @returns whether the policy in force may have changed. */
  record(revision: PolicyRevision): boolean {
    const { key } = revision;
    const former = this.#histories.get(key) ?? [];
    this.#lastRevision = Math.max(this.#lastRevision, revision.revision);
    if (former.some((one) => one.revision === revision.revision)) return false;
    const admitted = this.#admitted(revision);
    const all = [...former, admitted].sort((a, b) => b.revision - a.revision);
    const cleared = all.findIndex(({ clearedInTerm }) => clearedInTerm !== undefined);
    const end = cleared < 0 ? MAX_REVISIONS : Math.min(cleared + 1, MAX_REVISIONS);
    this.#histories.set(key, all.slice(0, end));
    return all[0] === admitted;
  }

  /** Clears nothing for a former leader: its revision counts as an ordinary deletion. */
  #admitted(revision: PolicyRevision): PolicyRevision {
    const { clearedInTerm, ...rest } = revision;
    return clearedInTerm === undefined || this.#terms.admits(clearedInTerm) ? revision : rest;
  }

  /**
   * Checks the preconditions of a change.
   * @param expected an etag, `ETAG_OF_NONE` for "must not exist", or `""` for any state.
   * @throws MeshError ETAG_MISMATCH, LIMIT_REACHED
   */
  admit(key: ServiceKey, expected: string): void {
    const present = this.get(key);
    if (expected !== "" && expected !== (present?.etag ?? ETAG_OF_NONE)) {
      throw etagMismatch(key, expected, present);
    }
    const isCounted = this.newest(key)?.clearedInTerm === undefined && this.#histories.has(key);
    if (isCounted || this.#countedServices() < MAX_POLICIES) return;
    const description = `this store holds policies of ${MAX_POLICIES} services, which is its limit`;
    throw new MeshError("LIMIT_REACHED", `${description}; set other policies at the instances`, {
      quota: { subject: "policies", description },
    });
  }

  /** Cleared services do not count: only a small marker is left of them. */
  #countedServices(): number {
    return this.latest().filter(({ clearedInTerm }) => clearedInTerm === undefined).length;
  }
}

/** The policy changed after the caller read it, or the caller never read it. */
export function etagMismatch(
  key: ServiceKey,
  expected: string,
  present: PolicyRevision | undefined,
): MeshError {
  const what = whatChanged(key, expected, present);
  const fix = "read it again, and repeat the change with its new etag";
  return new MeshError("ETAG_MISMATCH", `${what}; ${fix}`, {
    info: { key, expected, etag: present?.etag ?? ETAG_OF_NONE },
  });
}

function whatChanged(
  key: ServiceKey,
  expected: string,
  present: PolicyRevision | undefined,
): string {
  if (present === undefined) return `the policy of ${key} no longer exists`;
  if (expected === ETAG_OF_NONE) return `${key} has a policy already, by ${present.changedBy}`;
  return `the policy of ${key} was changed by ${present.changedBy} after it was read`;
}
