import type { Exchange } from "../exchange.ts";

export interface OpenEntry<Entry> {
  readonly exchange: Exchange;
  /** The position among the recent requests, or the group that the request has joined. Only `OpenRequests` uses it. */
  place: number | RequestGroup<Entry>;
}

/** Open requests that access rules cannot tell apart, such as the streams of one method on one connection. */
export interface RequestGroup<Entry> {
  readonly members: Set<Entry>;
  /** When the requests were first found to be no longer allowed. */
  refusedAtMs: number | undefined;
}

/** The open requests to a service. Requests that last are grouped, so that a periodic check need not visit each. */
export class OpenRequests<Entry extends OpenEntry<Entry>> {
  /** Not a Set: its discarded tables would keep ended requests alive until a full collection. */
  readonly #recent: Entry[] = [];
  readonly #groups = new Map<Exchange["caller"], Map<string, RequestGroup<Entry>>>();

  add(entry: Entry): void {
    entry.place = this.#recent.push(entry) - 1;
  }

  delete(entry: Entry): void {
    const { place } = entry;
    if (typeof place !== "number") {
      place.members.delete(entry);
      return;
    }
    const last = this.#recent.pop();
    if (last === undefined || last === entry) return;
    last.place = place;
    this.#recent[place] = last;
  }

  /** Returns all groups, each with a request that stands for the others. */
  groups(): [RequestGroup<Entry>, Exchange][] {
    for (const entry of this.#recent.splice(0)) this.#join(entry);
    const found: [RequestGroup<Entry>, Exchange][] = [];
    for (const [caller, groups] of this.#groups) {
      for (const [key, group] of groups) {
        const first = group.members.values().next().value;
        if (first === undefined) groups.delete(key);
        else found.push([group, first.exchange]);
      }
      if (groups.size === 0) this.#groups.delete(caller);
    }
    return found;
  }

  #join(entry: Entry): void {
    const { caller, clientAddress, traffic, method, path } = entry.exchange;
    const groups = this.#groups.getOrInsertComputed(caller, () => new Map());
    const key = `${clientAddress} ${traffic} ${method} ${path}`;
    const group = groups.getOrInsertComputed(key, () => ({
      members: new Set(),
      refusedAtMs: undefined,
    }));
    group.members.add(entry);
    entry.place = group;
  }
}
