import type { Endpoint } from "../../shared/core/endpoint.ts";
import { hasMetadata } from "../../shared/core/has-metadata.ts";
import type { Metadata } from "../../shared/core/instance.ts";
import { type ReaderPlace, UNKNOWN_PLACE } from "../core/reader-places.ts";
import type { ServiceView } from "../core/service-view.ts";
import { ListEntry, simpleListOf } from "../core/simple-list.ts";
import { newestVersion } from "../service-long-polls.ts";
import { compiledRulesOf } from "../view-rules.ts";
import type { ServiceList } from "../watch-service.ts";

/** Each millisecond allows this many sent endpoints, which is about 130 MB per second for one service. */
const ENDPOINTS_PER_MS = 1_000;

/** Lists go out without any wait while they are no further than this ahead of that rate. */
const BURST_MS = 20;

/** New instances wait for others in a list of this size or more, for up to `maxMs`. Agents do the same. */
const GATHERING = { minEndpoints: 256, endpointsPerMs: 10, maxMs: 1_000 };

interface ListFilter {
  readonly metadata: Metadata | undefined;
  readonly place: ReaderPlace | undefined;
}

/** The list for one filter. */
interface Selection {
  list: ServiceList;
  /** The endpoints that match the filter, ordered by id. */
  readonly matching: readonly ListEntry[];
  /** The version of `matching`. The list's version also covers the service's record, which holds its split. */
  readonly endpointsVersion: number;
  /** When a watcher first found the list outdated, and the filter's turn in the budget. Later lists of other filters do not move that. */
  outdated: { readonly atMs: number; readonly turnAtMs: number } | undefined;
}

/** The lists of one service for watchers in simple mode. Each is built once for all its watchers, and for as many changes as possible. */
export class SimpleLists {
  readonly #view: ServiceView;
  readonly #watchers: { readonly size: number };
  readonly #selections = new Map<string, Selection>();
  /** The latest version that did more than add instances. */
  #urgentVersion = 0;
  #size: number;
  #busyUntilMs = Number.NEGATIVE_INFINITY;

  constructor(view: ServiceView, watchers: { readonly size: number }) {
    this.#watchers = watchers;
    this.#view = view;
    this.#size = view.size;
  }

  changed(before: number): void {
    const view = this.#view;
    const delta = view.canDeltaFrom(before) ? view.delta(before, true) : undefined;
    const addedCount = view.size - this.#size;
    const onlyAdds =
      addedCount > 0 && delta?.upserts.length === addedCount && delta.removals.length === 0;
    if (!onlyAdds) this.#urgentVersion = view.version;
    this.#size = view.size;
  }

  /** Returns when a watcher that has the given version may get the next list. */
  dueAtMs(wanted: ListFilter, sentVersion: number, nowMs: number): number {
    const selection = this.#selections.get(keyOf(wanted));
    if (sentVersion < 0 || !selection || selection.list.version === newestVersion(this.#view))
      return nowMs;
    selection.outdated ??= { atMs: nowMs, turnAtMs: this.#busyUntilMs - BURST_MS };
    const size = sizeOf(selection.list);
    const urgentVersion = Math.max(this.#urgentVersion, this.#view.serviceVersion);
    const mayGather = sentVersion >= urgentVersion && size >= GATHERING.minEndpoints;
    const gatherMs = mayGather ? Math.min(GATHERING.maxMs, size / GATHERING.endpointsPerMs) : 0;
    return Math.max(selection.outdated.atMs + gatherMs, selection.outdated.turnAtMs);
  }

  /** Returns the current list. It counts towards the budget unless it is the watcher's first, because reconnections must not delay removals. */
  take(wanted: ListFilter, sentVersion: number, nowMs: number): ServiceList {
    // With more filters than watchers, some filters are no longer in use.
    if (this.#selections.size > 2 * this.#watchers.size) this.#selections.clear();
    const key = keyOf(wanted);
    let selection = this.#selections.get(key);
    if (selection?.list.version !== newestVersion(this.#view)) {
      selection = this.#select(wanted, selection);
      this.#selections.set(key, selection);
    }
    if (sentVersion >= 0)
      this.#busyUntilMs =
        Math.max(nowMs, this.#busyUntilMs) + sizeOf(selection.list) / ENDPOINTS_PER_MS;
    return selection.list;
  }

  #select(wanted: ListFilter, former: Selection | undefined): Selection {
    const view = this.#view;
    const { namespace, service } = view;
    const matching = this.#matching(wanted, former);
    const list = {
      namespace,
      service,
      version: newestVersion(view),
      series: former?.list.series ?? {},
      ...simpleListOf(matching, compiledRulesOf(view).rules, Boolean(wanted.metadata?.size)),
    };
    return { list, matching, endpointsVersion: view.version, outdated: undefined };
  }

  /** Reads only the changes since the former list, so that a filter costs what it selects. */
  #matching(wanted: ListFilter, former: Selection | undefined): ListEntry[] {
    const view = this.#view;
    const { metadata, place = UNKNOWN_PLACE } = wanted;
    const matches = (one: Endpoint): boolean =>
      (!metadata || hasMetadata(one.metadata, metadata)) && place.reaches(one);
    if (!former || !view.canDeltaFrom(former.endpointsVersion))
      return view
        .endpoints()
        .filter(matches)
        .map((endpoint) => new ListEntry(endpoint));
    const { upserts, removals } = view.delta(former.endpointsVersion, true);
    const changed = new Set([...removals, ...upserts].map(({ id }) => id));
    const current = [...changed].flatMap((id) => view.get(id) ?? []).filter(matches);
    // The kept entries are already in order, so the sort takes linear time.
    return former.matching
      .filter(({ id }) => !changed.has(id))
      .concat(current.map((endpoint) => new ListEntry(endpoint)))
      .sort((a, b) => (a.id < b.id ? -1 : 1));
  }
}

function keyOf({ metadata, place }: ListFilter): string {
  return `${place?.name} ${metadata === undefined ? "" : JSON.stringify([...metadata].sort())}`;
}

function sizeOf({ endpoints, backups }: ServiceList): number {
  return endpoints.length + backups.length;
}
