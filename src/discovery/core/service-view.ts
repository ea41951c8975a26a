import { enforcesAccess } from "../../shared/core/agent-labels.ts";
import { digestsEqual, type EndpointSetDigest } from "../../shared/core/digest.ts";
import { canTakeOver, type Endpoint, type EndpointRemoval } from "../../shared/core/endpoint.ts";
import { IdMap } from "../../shared/core/id-map.ts";
import type { ServiceDefaults } from "../../shared/core/instance.ts";
import type { InstanceId, RegistrationId, ServiceKey } from "../../shared/core/names.ts";
import type { DeliveredResource, ResourcesRevision } from "../../shared/core/resource.ts";
import { restartHoldMsOf } from "../../shared/core/restart-hold.ts";
import { DigestHistory } from "./digest-history.ts";
import { isFurtherOut } from "./older-state.ts";
import type { EndpointsUpdate, ServiceUpdate } from "./update.ts";

/** The minimum number of changes, including removals, that a service keeps. An agent further behind gets a snapshot. */
const MIN_RING = 256;

/** The maximum size of a snapshot chunk, so that one slow stream does not block the others. */
export const MAX_CHUNK_BYTES = 256 * 1024;

export interface DrainedProcess {
  readonly instanceId: InstanceId;
  readonly registrationId: RegistrationId;
  readonly operatorRevision: number;
}

/** The maximum number of evictions in a snapshot. Small, because operators evict manually, one instance at a time. */
const MAX_SNAPSHOT_EVICTIONS = 32;

/** An upper bound on the encoded size of one removal. */
const MAX_REMOVAL_BYTES = 512;

export type EndpointFilter = (endpoint: Endpoint) => boolean;

interface Versioned<T> {
  readonly item: T;
  readonly version: number;
}

/**
 * One service's state as published to agents, with enough history to send each agent a delta from its cursor. All
 * services of a replica share one version sequence.
 */
export class ServiceView {
  readonly key: ServiceKey;
  readonly namespace: string;
  readonly service: string;
  /** The version of the latest endpoint change; 0 if there has been none. */
  version = 0;
  /** The version of the latest change to the service record. */
  serviceVersion = 0;
  defaults: ServiceDefaults | undefined;
  /** The service's resources, which are part of the service record. Most services have none. */
  resources: readonly DeliveredResource[] | undefined;
  resourcesPosition: ResourcesRevision | undefined;
  /** True from the first registration until the service is forgotten. */
  exists = false;
  /** Whether the instances that enforce access rules reject every caller without an identity. */
  refusesAnonymous = false;
  readonly #endpoints = new IdMap<Endpoint>();
  readonly #removals = new Map<InstanceId, Versioned<EndpointRemoval>>();
  /** For each draining instance, the version in which its drain was first published. Usually small. */
  readonly #drains = new Map<InstanceId, number>();
  /** For each draining instance, the version since which it has been draining here without interruption. */
  readonly #unlisted = new Map<InstanceId, number>();
  /** The change log, oldest first. Ids and versions are parallel arrays, because every instance has an entry. */
  readonly #changedIds: InstanceId[] = [];
  readonly #changedAt: number[] = [];
  /** The oldest version from which a delta can be computed. */
  #floor = 0;
  #otherSince: { id: InstanceId; atVersion: number; since: number | undefined } | undefined;
  /** The digest's sum. A typed array wraps at 64 bits automatically and avoids allocating intermediate sums. */
  readonly #hashSum = new BigUint64Array(1);
  /** The digests of earlier versions; absent until the second change. */
  #history: DigestHistory | undefined;
  #restarting: readonly Endpoint[] | undefined;

  constructor(key: ServiceKey, namespace: string, service: string, version: number) {
    this.key = key;
    this.namespace = namespace;
    this.service = service;
    this.#floor = version;
  }

  get size(): number {
    return this.#endpoints.size;
  }

  get digest(): EndpointSetDigest {
    return { count: this.#endpoints.size, sum: this.#hashSum[0] ?? 0n };
  }

  /** Returns the version since which agents know a usable endpoint other than `id`; `undefined` if there is none. */
  otherSince(id: InstanceId): number | undefined {
    const known = this.#otherSince;
    // Cached, because every acknowledgement calls this method, usually with no change in between.
    if (known?.id === id && known.atVersion === this.version) return known.since;
    const since = this.usableSince((one) => one.id !== id);
    this.#otherSince = { id, atVersion: this.version, since };
    return since;
  }

  /**
   * Returns the first version that excludes the process from routing, by removal or by a drain with at least the given
   * operator revision. Returns `undefined` if there is no such version.
   */
  outSince({ instanceId, registrationId, operatorRevision }: DrainedProcess): number | undefined {
    const endpoint = this.#endpoints.get(instanceId);
    if (endpoint?.registrationId === registrationId) {
      const isHeard = endpoint.operatorRevision >= operatorRevision;
      return isHeard ? this.#drains.get(instanceId) : undefined;
    }
    const removal = this.#removals.get(instanceId);
    return removal?.item.registrationId === registrationId ? removal.version : undefined;
  }

  /** Returns the first version of the lists that have shown an instance as draining ever since. */
  unlistedSince(id: InstanceId): number | undefined {
    return this.#unlisted.get(id);
  }

  drainedNow(): Endpoint[] {
    const drained: Endpoint[] = [];
    if (this.#drains.size === 0) return drained;
    for (const [id, version] of this.#drains) {
      const endpoint = version === this.version ? this.#endpoints.get(id) : undefined;
      if (endpoint !== undefined) drained.push(endpoint);
    }
    return drained;
  }

  /** Returns the registration ids of draining and recently removed processes. */
  leaving(): Set<string> {
    const removed = Array.from(this.#removals.values(), ({ item }) => item.registrationId);
    const draining = [...this.#drains.keys()].flatMap(
      (id) => this.#endpoints.get(id)?.registrationId ?? [],
    );
    return new Set([...removed, ...draining]);
  }

  /** Returns the version since which agents know one of the wanted endpoints as usable; `undefined` if none is. */
  usableSince(isWanted: EndpointFilter): number | undefined {
    const others = new Set<InstanceId>();
    for (const endpoint of this.#endpoints.values()) {
      if (canTakeOver(endpoint) && isWanted(endpoint)) others.add(endpoint.id);
    }
    if (others.size === 0) return undefined;
    let version: number | undefined;
    for (let i = this.#changedIds.length - 1; i >= 0 && others.size > 0; i--) {
      const changed = this.#changedIds[i];
      if (changed !== undefined && others.delete(changed)) version = this.#changedAt[i];
    }
    // Any remaining endpoints last changed before the start of the change log.
    return others.size > 0 ? this.#floor : version;
  }

  upsert(endpoint: Endpoint, version: number): void {
    this.#leaveFor(version);
    const former = this.#endpoints.set(endpoint);
    this.#addHash(endpoint.hash);
    if (former !== undefined) this.#addHash(-former.hash);
    if (this.#removals.size > 0) this.#removals.delete(endpoint.id);
    this.exists = true;
    this.#remember(endpoint.id, version);
    this.#noteDrain(endpoint, former, version);
  }

  remove(removal: EndpointRemoval, version: number): void {
    this.#leaveFor(version);
    const former = this.#endpoints.get(removal.id);
    this.#forgetDrain(removal.id);
    if (former !== undefined) {
      this.#addHash(-former.hash);
      this.#endpoints.delete(removal.id);
    }
    this.#removals.set(removal.id, { item: removal, version });
    this.#remember(removal.id, version);
  }

  get(id: InstanceId): Endpoint | undefined {
    return this.#endpoints.get(id);
  }

  /** Whether a client of another registry, which has no identity, can call the endpoint. */
  servesAnonymous(endpoint: Endpoint): boolean {
    return !this.refusesAnonymous || !enforcesAccess(endpoint);
  }

  lists({ id, registrationId }: Endpoint): boolean {
    return this.#endpoints.get(id)?.registrationId === registrationId;
  }

  announcesRestart(): boolean {
    for (const id of this.#drains.keys()) {
      const endpoint = this.#endpoints.get(id);
      if (endpoint !== undefined && restartHoldMsOf(endpoint) > 0) return true;
    }
    return false;
  }

  /** Sets `EndpointsUpdate.restarting`. A changed list is a new version, even if no endpoint has changed. */
  setRestarting(endpoints: readonly Endpoint[], version: number): void {
    const former = this.#restarting ?? [];
    if (former.length === endpoints.length && former.every((one, i) => one === endpoints[i]))
      return;
    this.#leaveFor(version);
    this.version = version;
    this.#restarting = endpoints.length === 0 ? undefined : endpoints;
  }

  setDefaults(defaults: ServiceDefaults | undefined, version: number): void {
    this.defaults = defaults;
    this.serviceVersion = version;
    this.exists = true;
  }

  /** Marks the service as nonexistent and clears its history. Followers are then told that it does not exist. */
  forget(version: number): void {
    this.exists = false;
    this.version = version;
    this.#floor = version;
    this.#removals.clear();
    this.#changedIds.length = 0;
    this.#changedAt.length = 0;
    this.#history = undefined;
  }

  /** Endpoints ordered by id, so that the same set gives the same bytes. */
  endpoints(): Endpoint[] {
    return [...this.#endpoints.after("")];
  }

  canDeltaFrom(version: number): boolean {
    return version >= this.#floor && version <= this.version;
  }

  /** Returns the current or past version with this digest; `undefined` if no such version can be the base of a delta. */
  versionOf(digest: EndpointSetDigest): number | undefined {
    if (digestsEqual(digest, this.digest)) return this.version;
    const version = this.#history?.versionOf(digest);
    return version !== undefined && this.canDeltaFrom(version) ? version : undefined;
  }

  /** Builds a `resumed` update for a past version, to be followed by a delta; `undefined` if the version is too old. */
  former(version: number): EndpointsUpdate | undefined {
    const digest = version === this.version ? this.digest : this.#history?.digestAt(version);
    if (digest === undefined || !this.canDeltaFrom(version)) return undefined;
    return { ...this.#header("resumed", false), version, digest };
  }

  /** Returns the changes after `fromVersion`, with at most one entry per id. */
  delta(fromVersion: number, settled: boolean): EndpointsUpdate {
    const upserts: Endpoint[] = [];
    const removals: EndpointRemoval[] = [];
    const seen = new Set<InstanceId>();
    for (let i = this.#changedIds.length - 1; i >= 0; i--) {
      const id = this.#changedIds[i];
      if (id === undefined || (this.#changedAt[i] ?? 0) <= fromVersion) break;
      if (seen.has(id)) continue;
      seen.add(id);
      const endpoint = this.#endpoints.get(id);
      const removal = this.#removals.get(id);
      if (endpoint !== undefined) upserts.push(endpoint);
      else if (removal !== undefined) removals.push(removal.item);
    }
    return { ...this.#header("delta", settled), fromVersion, upserts, removals };
  }

  /** Returns the full endpoint set as lazily built chunks, or one `absent` update if the set is empty. */
  snapshot(
    settled: boolean,
    sizeOf: (endpoint: Endpoint) => number,
  ): Iterator<EndpointsUpdate, undefined> {
    const all = this.endpoints();
    const header = this.#header(all.length === 0 ? "absent" : "snapshot", settled);
    return chunksOf({ ...header, upserts: all, removals: this.#recentEvictions() }, sizeOf);
  }

  /** Returns an update without endpoints: `pending`, `resumed` or `absent`. */
  notice(kind: "pending" | "resumed" | "absent", settled: boolean): EndpointsUpdate {
    return this.#header(kind, settled);
  }

  record(settled: boolean): ServiceUpdate {
    const { namespace, service, defaults, resources, serviceVersion: version } = this;
    return {
      type: "service",
      namespace,
      service,
      version,
      settled,
      defaults,
      ...(resources && { resources }),
      ...(this.resourcesPosition && { resourcesPosition: this.resourcesPosition }),
    };
  }

  #header(kind: EndpointsUpdate["kind"], settled: boolean): EndpointsUpdate {
    return {
      type: "endpoints",
      kind,
      namespace: this.namespace,
      service: this.service,
      fromVersion: 0,
      version: this.version,
      chunk: 0,
      isLastChunk: true,
      settled,
      exists: this.exists,
      upserts: [],
      removals: [],
      digest: this.digest,
      ...(this.#restarting && { restarting: this.#restarting }),
    };
  }

  /** Lists recent evictions for a snapshot, so that an agent that missed an eviction still closes its connections. */
  #recentEvictions(): EndpointRemoval[] {
    const evictions = [...this.#removals.values()].filter(({ item }) => item.reason === "evicted");
    evictions.sort((a, b) => b.version - a.version);
    return evictions.slice(0, MAX_SNAPSHOT_EVICTIONS).map(({ item }) => item);
  }

  #noteDrain(endpoint: Endpoint, former: Endpoint | undefined, version: number): void {
    const { id, state, registrationId, operatorRevision } = endpoint;
    if (state !== "draining") {
      this.#forgetDrain(id);
      return;
    }
    const isKnown =
      !isFurtherOut(endpoint, former) &&
      former?.registrationId === registrationId &&
      former.operatorRevision === operatorRevision;
    // A higher revision means a new drain: the instance served requests in between, although this replica missed the
    // undrain. Maintenance also counts as a new drain, because the instance was a last resort until then.
    if (!isKnown) this.#drains.set(id, version);
    if (former?.state !== "draining") this.#unlisted.set(id, version);
  }

  #forgetDrain(id: InstanceId): void {
    if (this.#drains.size > 0 && this.#drains.delete(id)) this.#unlisted.delete(id);
  }

  /** Saves the current version's digest to the history before a new version begins. */
  #leaveFor(version: number): void {
    if (version === this.version || this.version === 0) return;
    this.#history ??= new DigestHistory();
    this.#history.add(this.version, this.digest);
  }

  #addHash(hash: bigint): void {
    this.#hashSum[0] = (this.#hashSum[0] ?? 0n) + hash;
  }

  #remember(id: InstanceId, version: number): void {
    this.version = version;
    this.#changedIds.push(id);
    this.#changedAt.push(version);
    const limit = Math.max(MIN_RING, 2 * this.#endpoints.size);
    // Trim many entries at once, because removing the first entry of a large array copies the whole array.
    if (this.#changedIds.length > 2 * limit) this.#trim(this.#changedIds.length - limit);
  }

  #trim(count: number): void {
    const versions = this.#changedAt.splice(0, count);
    for (const [i, id] of this.#changedIds.splice(0, count).entries()) {
      const version = versions[i] ?? 0;
      this.#floor = version;
      const removal = this.#removals.get(id);
      if (removal !== undefined && removal.version <= version) this.#removals.delete(id);
    }
  }
}

function* chunksOf(
  whole: EndpointsUpdate,
  sizeOf: (endpoint: Endpoint) => number,
): Generator<EndpointsUpdate, undefined> {
  let { removals } = whole;
  let upserts: Endpoint[] = [];
  let [chunk, bytes] = [0, removals.length * MAX_REMOVAL_BYTES];
  for (const endpoint of whole.upserts) {
    const size = sizeOf(endpoint) + 4;
    if (bytes + size > MAX_CHUNK_BYTES - 1024 && bytes > 0) {
      yield { ...whole, upserts, removals, chunk: chunk++, isLastChunk: false };
      [upserts, removals, bytes] = [[], [], 0];
    }
    upserts.push(endpoint);
    bytes += size;
  }
  yield { ...whole, upserts, removals, chunk };
}
