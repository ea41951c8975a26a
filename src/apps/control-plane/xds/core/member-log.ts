import type { XdsResource } from "./resource.ts";

/** Changes that are remembered at least; of a large collection, twice as many as it has members. */
const MIN_CHANGES = 256;

export interface MemberChanges {
  readonly changed: readonly XdsResource[];
  readonly removed: readonly string[];
}

/** The members of a collection, with enough history to tell each client only what changed since its cursor. */
export class MemberLog {
  #members: ReadonlyMap<string, XdsResource> = new Map();
  /** Changed names, oldest first; the last one is of `version`. */
  #names: string[] = [];
  /** Counts changes from the start. */
  version = 0;

  get(name: string): XdsResource | undefined {
    return this.#members.get(name);
  }

  /** Replaces the members. What is the same object is the same. */
  update(members: ReadonlyMap<string, XdsResource>): void {
    const before = this.#members;
    const known = this.#names.length;
    this.#members = members;
    for (const [name, member] of members) if (before.get(name) !== member) this.#names.push(name);
    for (const name of before.keys()) if (!members.has(name)) this.#names.push(name);
    this.version += this.#names.length - known;
    const limit = Math.max(MIN_CHANGES, 2 * members.size);
    // Trimmed in bulk: shifting a large array on every change would cost its length each time.
    if (this.#names.length > 2 * limit) this.#names = this.#names.slice(-limit);
  }

  /** What changed after that version; `undefined` when it is forgotten. */
  since(version: number): MemberChanges | undefined {
    const count = this.version - version;
    if (count < 0 || count > this.#names.length) return undefined;
    const names = new Set(count === 0 ? [] : this.#names.slice(-count));
    return this.#split(names);
  }

  /** What a client needs that holds these versions by name. */
  comparedWith(held: ReadonlyMap<string, string>): MemberChanges {
    const members = [...this.#members.values()];
    return {
      changed: members.filter(({ name, version }) => held.get(name) !== version),
      removed: [...held.keys()].filter((name) => !this.#members.has(name)),
    };
  }

  #split(names: ReadonlySet<string>): MemberChanges {
    const changed: XdsResource[] = [];
    const removed: string[] = [];
    for (const name of names) {
      const member = this.#members.get(name);
      if (member === undefined) removed.push(name);
      else changed.push(member);
    }
    return { changed, removed };
  }
}
