import type { XdsResource } from "./resource.ts";

/** The minimum number of changes to retain. A large collection retains twice its member count. */
const MIN_CHANGES = 256;

export interface MemberChanges {
  readonly changed: readonly XdsResource[];
  readonly removed: readonly string[];
}

/** The members of a collection, with enough history to send each client only the changes since its version. */
export class MemberLog {
  #members: ReadonlyMap<string, XdsResource> = new Map();
  /** The names of changed members, oldest first. The last entry corresponds to `version`. */
  #names: string[] = [];
  /** The total number of changes so far. */
  version = 0;

  get(name: string): XdsResource | undefined {
    return this.#members.get(name);
  }

  /** Replaces the members. Changes are detected by object identity. */
  update(members: ReadonlyMap<string, XdsResource>): void {
    const before = this.#members;
    const known = this.#names.length;
    this.#members = members;
    for (const [name, member] of members) if (before.get(name) !== member) this.#names.push(name);
    for (const name of before.keys()) if (!members.has(name)) this.#names.push(name);
    this.version += this.#names.length - known;
    const limit = Math.max(MIN_CHANGES, 2 * members.size);
    // Trim in bulk, because removing the first entry of a large array on every change is slow.
    if (this.#names.length > 2 * limit) this.#names = this.#names.slice(-limit);
  }

  /** Returns the changes after `version`, or `undefined` if the log does not reach back that far. */
  since(version: number): MemberChanges | undefined {
    const count = this.version - version;
    if (count < 0 || count > this.#names.length) return undefined;
    const names = new Set(count === 0 ? [] : this.#names.slice(-count));
    return this.#split(names);
  }

  /** Returns the changes for a client that holds the given member versions, keyed by name. */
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
