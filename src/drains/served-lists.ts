import type { Blocker, ListProtocol } from "../discovery/core/drain-state/blocker.ts";
import { CACHING_READERS, canCall, type ReaderKind } from "../discovery/core/list-readers.ts";
import type { ReaderPlace } from "../discovery/core/reader-places.ts";
import type { ServiceView } from "../discovery/core/service-view.ts";
import type { Discovery } from "../discovery/discovery.ts";
import type { Follower } from "../discovery/follower.ts";
import { listFor } from "../discovery/view-lists.ts";
import type { Endpoint } from "../shared/core/endpoint.ts";
import { addToCount } from "../shared/core/event-counter.ts";
import type { ServiceKey } from "../shared/core/names.ts";
import { hasMeshCertificate } from "../shared/listener/authorizer.ts";
import type { Clock } from "../shared/timing/clock.ts";
import { ListHistory } from "./core/list-history.ts";
import type { DrainCondition, LeavingInstance } from "./drain-condition.ts";
import type { ListReader } from "./list-reader.ts";

/** A drain mentions a list for this long, because connection pools and some caches outlast it. */
const MENTIONED_FOR_MS = 3_600_000;

/** A service counts as called through DNS for this long, so that warnings end soon after a single `dig`. */
const RECENT_MS = 600_000;

/** The operator's statements about the readers of lists. */
export interface ReaderSettings {
  readonly cacheMs: Readonly<Partial<Record<ReaderKind, number>>>;
  /** The kinds for which this replica listens. It assumes such readers at a replica whose record is lost. */
  readonly offered: readonly ReaderKind[];
  /** Whether a reader sends no requests to the instances. */
  isPassive(reader: ListReader): boolean;
}

export interface ServedListsOptions {
  readonly clock: Clock;
  readonly replicaId: string;
  readonly discovery: Pick<Discovery, "version" | "find" | "follow">;
  readonly readers?: ReaderSettings | undefined;
  /** Returns the time since a replica last lost its record of lists, because it stopped. */
  readonly lostAgoMs?: () => number;
}

type ByKind<Value> = Map<ReaderKind, Value>;

/** The readers of one service or namespace at one place. */
interface Presence {
  openCount: number;
  cachedUntilMs: number;
}

/** Records the lists that clients have received without confirming them, so that a drain counts those clients as callers. */
export class ServedLists implements DrainCondition, Follower {
  readonly #options: ServedListsOptions;
  readonly #ofService = new WeakMap<ServiceView, ByKind<ListHistory>>();
  readonly #ofNamespace = new Map<string, ByKind<ListHistory>>();
  /** The number of readers that are using the current list of a service or a namespace. */
  readonly #open = new Map<string, ByKind<number>>();

  /** The services that a Consul client with a mesh certificate has read. Its lists omit no instance for lack of an identity. */
  readonly #readWithIdentity = new WeakSet<ServiceView>();
  readonly #places = new WeakMap<ServiceView, Map<ReaderPlace, Presence>>();
  readonly #placesOfNamespace = new Map<string, Map<ReaderPlace, Presence>>();
  readonly #firstAskedAtMs = new WeakMap<Endpoint, number>();

  constructor(options: ServedListsOptions) {
    this.#options = options;
    options.discovery.follow(this);
  }

  /**
   * Counts a reader as a user of every list from now on, until the returned function is called.
   * @param target the key of a service, or a namespace for all of its services
   */
  reading(reader: ListReader, target: string, place: ReaderPlace): () => void {
    if (this.isPassive(reader)) return () => undefined;
    const { kind, caller } = reader;
    const isKnown = hasMeshCertificate(caller) && CACHING_READERS[kind].protocol === "Consul";
    const view = this.#options.discovery.find(target as ServiceKey);
    if (view !== undefined && isKnown) this.#readWithIdentity.add(view);
    const presence = this.#presenceAt(view, target, place);
    presence.openCount++;
    const open = this.#open.getOrInsertComputed(target, () => new Map<ReaderKind, number>());
    addToCount(open, kind, 1);
    return () => {
      presence.openCount--;
      const untilMs = this.#options.clock.nowMs() + this.#cacheMsOf(kind);
      presence.cachedUntilMs = Math.max(presence.cachedUntilMs, untilMs);
      addToCount(open, kind, -1);
      if (open.size === 0) this.#open.delete(target);
      this.#add(kind, target, this.#options.discovery.version);
    };
  }

  #presenceAt(view: ServiceView | undefined, target: string, place: ReaderPlace): Presence {
    const places =
      (view ? this.#places.get(view) : this.#placesOfNamespace.get(target)) ??
      new Map<ReaderPlace, Presence>();
    if (view) this.#places.set(view, places);
    else if (!target.includes("/")) this.#placesOfNamespace.set(target, places);
    return places.getOrInsertComputed(place, () => ({ openCount: 0, cachedUntilMs: 0 }));
  }

  placesOf(view: ServiceView): ReaderPlace[] {
    const all = [this.#places.get(view), this.#placesOfNamespace.get(view.namespace)];
    return all.flatMap((places) => this.#present(places));
  }

  #present(places: ReadonlyMap<ReaderPlace, Presence> | undefined): ReaderPlace[] {
    const nowMs = this.#options.clock.nowMs();
    return [...(places ?? [])]
      .filter(([, { openCount, cachedUntilMs }]) => openCount > 0 || nowMs < cachedUntilMs)
      .map(([place]) => place);
  }

  isPassive(reader: ListReader): boolean {
    return this.#options.readers?.isPassive(reader) ?? false;
  }

  changed({ key, namespace }: ServiceView): boolean {
    if (this.#open.size === 0) return false;
    for (const target of [key, namespace])
      for (const kind of this.#open.get(target)?.keys() ?? [])
        this.#add(kind, target, this.#options.discovery.version - 1);
    return false;
  }

  /** Whether DNS clients use the service. */
  isRecent(view: ServiceView): boolean {
    const history = this.#ofService.get(view)?.get("dns");
    return history !== undefined && this.#options.clock.nowMs() - history.lastAtMs < RECENT_MS;
  }

  localBlockers(leaving: LeavingInstance): Blocker[] {
    const { view } = leaving;
    const all = [
      ...this.#blockersOf(view.key, this.#ofService.get(view), leaving),
      ...this.#blockersOf(view.namespace, this.#ofNamespace.get(view.namespace), leaving),
    ];
    // One entry stands for the readers of a protocol: the one that waits longest.
    const worst = new Map<ListProtocol, ListBlocker>();
    for (const one of all.sort((a, b) => rankOf(a) - rankOf(b))) worst.set(one.protocol, one);
    return [...worst.values()];
  }

  #blockersOf(
    target: string,
    histories: ByKind<ListHistory> | undefined,
    leaving: LeavingInstance,
  ): ListBlocker[] {
    const { clock, replicaId: id, readers } = this.#options;
    const { view, instanceId } = leaving;
    const outSince = view.unlistedSince(instanceId) ?? leaving.outSince;
    const endpoint = view.get(instanceId);
    const open = this.#open.get(target);
    const assumed = (target === view.key ? [] : (readers?.offered ?? [])).filter(
      (kind) => this.#lostAgoMs(endpoint, kind) < this.#cacheMsOf(kind),
    );
    const kinds = new Set([...(histories?.keys() ?? []), ...(open?.keys() ?? []), ...assumed]);
    const hasIdentity = this.#readWithIdentity.has(view);
    const counted = [...kinds].filter(
      (kind) =>
        endpoint === undefined || canCall(CACHING_READERS[kind], view, endpoint, hasIdentity),
    );
    // A reader of a whole namespace need not call this service, so it lacks nothing once the instance has left its list,
    // unless the service continues without that reader.
    const isCaller = target === view.key || this.#isWithheld(leaving);
    return counted.flatMap((kind): ListBlocker[] => {
      // `Resolve` returns all instances, and leaves the choice to its client.
      const isReplaced =
        leaving.isReplaced &&
        (kind === "resolve" || listFor({ kind, hasIdentity }, view).hasActive);
      const { protocol } = CACHING_READERS[kind];
      const history = histories?.get(kind) ?? new ListHistory();
      const agoMs = open?.has(kind) ? 0 : clock.nowMs() - history.lastAtMs;
      if (agoMs >= MENTIONED_FOR_MS && !assumed.includes(kind)) return [];
      const waitMs = this.#cacheMsOf(kind);
      // This replica's readers may have had their previous list from a replica that has stopped since.
      const listedAgoMs = Math.min(
        clock.nowMs() - history.lastAtMsBefore(outSince),
        this.#lostAgoMs(endpoint, kind),
      );
      const isNeeded = (isCaller ? agoMs : listedAgoMs) < waitMs;
      // A last instance that is stopping does not wait for this cause, because that would only prolong the outage.
      if (!isReplaced && isNeeded) return [{ id, cause: "list-without-replacement", protocol }];
      if (listedAgoMs < waitMs)
        return [{ id, cause: "list-cached", protocol, agoMs: listedAgoMs, waitMs }];
      return [{ id, cause: "list-unverified", protocol, agoMs }];
    });
  }

  /** Whether a reader of the namespace got the instance, but gets none of the service's other usable instances. */
  #isWithheld({ view, instanceId, isReplaced }: LeavingInstance): boolean {
    const own = view.get(instanceId);
    if (isReplaced || own === undefined || view.otherSince(instanceId) === undefined) return false;
    return this.#present(this.#placesOfNamespace.get(view.namespace)).some(
      ({ reaches }) => reaches(own) && view.usableSince(reaches) === undefined,
    );
  }

  /** A replica that stops long after a drain began has known of the drain. Without this limit, a crash loop would block it. */
  #lostAgoMs(leaving: Endpoint | undefined, kind: ReaderKind): number {
    const { clock, lostAgoMs } = this.#options;
    const sinceMs = (leaving && this.#firstAskedAtMs.get(leaving)) ?? clock.nowMs();
    if (leaving !== undefined) this.#firstAskedAtMs.set(leaving, sinceMs);
    const leastMs = clock.nowMs() - sinceMs - this.#cacheMsOf(kind);
    return Math.max(lostAgoMs?.() ?? Number.POSITIVE_INFINITY, leastMs);
  }

  #add(kind: ReaderKind, target: string, version: number): void {
    const { discovery, clock } = this.#options;
    const view = discovery.find(target as ServiceKey);
    if (view === undefined && target.includes("/")) return;
    const histories = view
      ? this.#ofService.getOrInsertComputed(view, () => new Map())
      : this.#ofNamespace.getOrInsertComputed(target, () => new Map());
    const history = histories.getOrInsertComputed(kind, () => new ListHistory());
    history.add(version, clock.nowMs(), this.#cacheMsOf(kind));
  }

  #cacheMsOf(kind: ReaderKind): number {
    return this.#options.readers?.cacheMs[kind] ?? CACHING_READERS[kind].cacheMs;
  }
}

type ListBlocker = Extract<Blocker, { readonly protocol: ListProtocol }>;

function rankOf(one: ListBlocker): number {
  if (one.cause === "list-without-replacement") return Number.MAX_SAFE_INTEGER;
  return one.cause === "list-cached" ? one.waitMs - one.agoMs : -one.agoMs;
}
