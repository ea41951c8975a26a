import type { InFlightRequestSource, WatchedServices } from "../../client/endpoint-watch.ts";
import type { SavedService } from "../../client/last-known-good.ts";
import type { EndpointUpdateResult } from "../../discovery/core/apply-result.ts";
import { EndpointSet } from "../../discovery/core/endpoint-set.ts";
import { MAX_SUBSCRIPTIONS } from "../../discovery/core/subscription.ts";
import type { WatchUpdate } from "../../discovery/core/update.ts";
import { lastResortSubsetsOf } from "../../routing/core/last-resort.ts";
import type { Endpoint } from "../../shared/core/endpoint.ts";
import { externalEndpointsOf } from "../../shared/core/external-service.ts";
import type { ServiceDefaults } from "../../shared/core/instance.ts";
import { isName, type ServiceKey, serviceKey, splitServiceKey } from "../../shared/core/names.ts";
import type { RegionTrust, SecurityMode } from "../../shared/core/trust.ts";
import { ExternalAccess, type ExternalAccessDependencies } from "../external/external-access.ts";
import { FailoverLinks } from "../failover/failover-links.ts";
import { UnknownNameCounter, type UnknownNameCounts } from "../telemetry/unknown-name-counter.ts";
import type { AllowedSockets } from "./allowed-sockets.ts";
import type { LongConnectionCloser } from "./long-connections.ts";
import { ResourceRollbackGuard } from "./older-resources.ts";
import { toSavedService } from "./saved-services.ts";
import {
  applyServiceDefaults,
  applyServiceResources,
  isServiceRecordDeleted,
  rejectedRecordResult,
  type ServiceRecord,
  type ServiceRecordContent,
} from "./service-record.ts";
import type { SessionDrains } from "./session-drains.ts";
import { UnusedServices } from "./unused-services.ts";
import { type ServiceSettings, UpstreamService } from "./upstream-service.ts";
import type { WaitingRequests } from "./waiting-requests.ts";
import { explainForbidden } from "./why-empty.ts";

/** The server's limit of subscriptions per stream. */
export const MAX_SERVICES = MAX_SUBSCRIPTIONS;

/** The most requests that may wait for a service's first update. Each also holds a client connection. */
const MAX_WAITERS_A_SERVICE = 1_000;

export interface ServiceEntry extends ServiceRecord {
  set: EndpointSet;
  /** The endpoints of an ExternalService, which replace those of `set`. */
  external?: readonly Endpoint[] | undefined;
  /** The source of the endpoints: `saved` on disk, or `live` from a server. `waiting` until either provides them. */
  origin: "waiting" | "saved" | "live";
  /** `false` if the server has never seen an instance of the service, or has forgotten the service. */
  exists: boolean;
  /**
   * Whether the service has existed, or the settings or a rule have named it. Otherwise a caller may have made up the name.
   * It is never reset, because a restarted replica forgets services without instances, whose outage must stay visible.
   */
  isConfirmed: boolean;
  /** Set once the metrics have had counters for the service, so that no counter vanishes again. */
  isCounted?: true;
  /** The monotonic time of the last update, or of the save to disk; `undefined` if unknown. */
  updatedAtMs: number | undefined;
  isForbiddenReported: boolean;
  /** Whether the service has been looked up for requests. Until then, it has no traffic that needs periodic work. */
  isInUse: boolean;
  /** Set once the control plane has refused to send the service. */
  isRefused?: true;
}

export interface ServiceTableOptions extends ExternalAccessDependencies {
  /** Whether all services are watched: `subscribe: ["*"]`. */
  readonly wantsAll: boolean;
  readonly settingsOf: (key: ServiceKey) => ServiceSettings;
  /** The Unix sockets that endpoints may use. Default: none. */
  readonly sockets?: AllowedSockets;
  /** Returns the mesh's security mode. Default: this program has no identity. */
  readonly modeOf?: () => SecurityMode | undefined;
  /** Called before an update is acknowledged that may let a standby replace a last instance. */
  readonly onLastDrain?: (service: ServiceKey) => void;
  /** Returns the other regions that this program trusts. Default: none. */
  readonly regionsOf?: () => readonly RegionTrust[] | undefined;
  /** Returns the requests from other regions at this program's own instances, which drains must wait for too. */
  readonly foreignRequests?: () => InFlightRequestSource | undefined;
  /** Returns the service in this program's certificate. Default: the program has no identity, and never fails over. */
  readonly identityOf?: (() => ServiceKey | undefined) | undefined;
  /** Keeps sessions on draining endpoints. Default: sessions move immediately. */
  readonly sessionDrains?: SessionDrains | undefined;
  /** Default: connections stay open whatever happens to their endpoints. */
  readonly longConnections?: LongConnectionCloser;
  /** Whether the configuration sets this service's policy, which overrides the service's own default. */
  readonly isPolicyFixed: (key: ServiceKey) => boolean;
  /** Whether the configuration subscribes to this service, which is then never evicted. Default: false. */
  readonly isConfigured?: (key: ServiceKey) => boolean;
  readonly onSubscribe: (namespace: string, service: string) => void;
  readonly onForget: (namespace: string, service: string) => void;
  /** Called when the last request to a draining or removed endpoint ends. */
  readonly onIdle: (key: ServiceKey, endpoint: Endpoint) => void;
  /** Called after each change that should be saved to disk. */
  readonly onChange: (what: "endpoints" | "rules") => void;
}

function endpointsOf({ external, set }: ServiceEntry): readonly Endpoint[] {
  return external ?? set.endpoints();
}

function isTimed({ restarts, deferredLoads }: UpstreamService): boolean {
  return restarts.awaited.length > 0 || deferredLoads !== undefined;
}

export class ServiceTable implements WatchedServices, InFlightRequestSource {
  readonly wantsAll: boolean;
  readonly failovers: FailoverLinks | undefined;
  /** Whether services that an earlier run saved were restored. */
  hasSaved = false;
  readonly #options: ServiceTableOptions;
  readonly #entries = new Map<ServiceKey, ServiceEntry>();
  /** The same entries by namespace and name, so that a request does not have to build and hash a key. */
  readonly #byName = new Map<string, Map<string, ServiceEntry>>();
  /** Called when requests begin to wait for a service. */
  onWaiting: (() => void) | undefined;
  /** The queues that hold requests. A change of any service wakes them, because it may be a fallback or a target. */
  readonly #occupied = new Set<WaitingRequests>();
  readonly #inUse = new Set<UpstreamService>();
  /** The services that await a restart or a deferred rebuild, whether they are in use or not. */
  readonly #timed = new Set<UpstreamService>();
  readonly #followers = new Map<ServiceKey, Set<() => void>>();
  readonly #observers = new Set<() => void>();
  readonly #unused = new UnusedServices();
  readonly #unknownNames = new UnknownNameCounter();
  readonly #older = new ResourceRollbackGuard<ServiceEntry>();
  readonly #unnotified = new Set<ServiceKey>();
  #isFullReported = false;

  constructor(options: ServiceTableOptions) {
    this.#options = options;
    this.wantsAll = options.wantsAll;
    this.failovers =
      options.identityOf &&
      new FailoverLinks(
        this,
        options.identityOf,
        (region) => options.regionsOf?.()?.find(({ name }) => name === region)?.trustDomain,
      );
  }

  get size(): number {
    return this.#entries.size;
  }

  entries(): Iterable<ServiceEntry> {
    return this.#entries.values();
  }

  /**
   * Returns the confirmed services, and the sum of the requests to all other names. `counted` leaves out the services
   * that are here only because all services are watched, since their counters would be thousands of zeros.
   */
  measured(): {
    services: ServiceEntry[];
    counted: ServiceEntry[];
    unknownNames: UnknownNameCounts;
  } {
    const services: ServiceEntry[] = [];
    for (const entry of this.#entries.values()) {
      entry.isConfirmed ||= this.#options.isConfigured?.(entry.key) === true;
      if (entry.isConfirmed) services.push(entry);
      else this.#unknownNames.collect(entry.upstream.stats);
    }
    for (const entry of services)
      if (!entry.isCounted && this.#isWanted(entry)) entry.isCounted = true;
    const counted = services.filter(({ isCounted }) => isCounted);
    return { services, counted, unknownNames: this.#unknownNames };
  }

  /** A worker process follows each service that it calls. */
  #isWanted({ key, upstream }: ServiceEntry): boolean {
    return (
      !this.wantsAll ||
      upstream.stats.isUsed ||
      this.#followers.has(key) ||
      this.#options.isConfigured?.(key) === true
    );
  }

  *upstreams(): Iterable<UpstreamService> {
    for (const { upstream } of this.#entries.values()) yield upstream;
  }

  /** Returns the services that `lookup`, `subscribe` or `use` has returned. All others are merely watched. */
  inUse(): Iterable<UpstreamService> {
    return this.#inUse;
  }

  entry(key: ServiceKey): ServiceEntry | undefined {
    return this.#entries.get(key);
  }

  /** Like `entry`, for a caller that counts requests in the service. */
  use(key: ServiceKey): UpstreamService | undefined {
    const entry = this.#entries.get(key);
    return entry && this.#use(entry);
  }

  #use(entry: ServiceEntry): UpstreamService {
    if (!entry.isInUse) {
      entry.isInUse = true;
      this.#inUse.add(entry.upstream);
    }
    return entry.upstream;
  }

  /** @returns `undefined` until the service's endpoints have arrived, from a server or from disk. */
  lookup(namespace: string, service: string): UpstreamService | undefined {
    const entry = this.#byName.get(namespace)?.get(service);
    if (entry === undefined || entry.origin === "waiting") return undefined;
    if (!entry.exists) this.#requested(entry.key);
    return this.#use(entry);
  }

  /**
   * Subscribes on demand and waits for the service's first update.
   * @returns `undefined` on timeout, for an invalid name, and when the table is full.
   */
  waitFor(
    namespace: string,
    service: string,
    timeoutMs: number,
  ): Promise<UpstreamService | undefined> {
    const entry = this.subscribe(namespace, service);
    if (entry === undefined) return Promise.resolve(undefined);
    if (entry.origin !== "waiting") return Promise.resolve(entry.upstream);
    const { upstream } = entry;
    if (upstream.waiting.size >= MAX_WAITERS_A_SERVICE) return Promise.resolve(undefined);
    return new Promise((resolve) => {
      upstream.waiting.add(this.#options.clock, timeoutMs, {
        isBlocked: () => entry.origin === "waiting",
        resume: () => resolve(entry.origin === "waiting" ? undefined : upstream),
      });
    });
  }

  /** Makes all waiting requests look for an endpoint again. */
  wakeWaiting(): void {
    for (const queue of this.#occupied) {
      if (queue.size === 0) this.#occupied.delete(queue);
      else queue.wake();
    }
  }

  /** Applies the passage of time to the services. Call about once a second. */
  review(nowMs: number): void {
    for (const upstream of this.#timed) upstream.secondPassed();
    for (const upstream of this.#inUse) {
      upstream.health.review(nowMs);
      const closed = upstream.diversions.review(nowMs);
      if (closed > 0)
        this.#options.log.info(
          { service: upstream.key, closed },
          "closed connections to a backup, so that their clients try the primary",
        );
    }
    // A client that leaves causes no event, so its waiting request is released here.
    this.wakeWaiting();
  }

  /** @returns the service's entry, new or existing; `undefined` for an invalid name, or when the table is full. */
  subscribe(namespace: string, service: string): ServiceEntry | undefined {
    const entry = this.watch(namespace, service);
    if (entry !== undefined) this.#use(entry);
    return entry;
  }

  /** Like `subscribe`, for a service that may never be called. */
  watch(namespace: string, service: string): ServiceEntry | undefined {
    const known = this.#entries.get(serviceKey(namespace, service));
    if (known !== undefined) {
      this.#requested(known.key);
      return known;
    }
    const entry = this.#add(namespace, service);
    if (entry === undefined) return undefined;
    // If all services are watched, the server never reports a missing service, so assume that this one is missing.
    if (this.wantsAll) this.#unused.set(entry.key, "unknown", this.#options.clock.nowMs());
    this.#options.onSubscribe(namespace, service);
    return entry;
  }

  /**
   * Calls `listener` on a service's first update and on every later change of its endpoints or resources, before the
   * update is acknowledged. @returns a function that removes the listener.
   */
  follow({ key }: ServiceEntry, listener: () => void): () => void {
    const followers = this.#followers.getOrInsertComputed(key, () => new Set());
    followers.add(listener);
    return () => {
      if (followers.delete(listener) && followers.size === 0) this.#followers.delete(key);
    };
  }

  /** Calls `listener` when any service's endpoints, resources or settings change. @returns an unsubscribe function. */
  observe(listener: () => void): () => void {
    this.#observers.add(listener);
    return () => void this.#observers.delete(listener);
  }

  /** Call when the results of `settingsOf` change. */
  settingsChanged(): void {
    for (const entry of this.#entries.values()) this.applySettings(entry);
    for (const listener of this.#observers) listener();
  }

  /** @returns why this agent cannot apply the default policy, or `""` on success. */
  applySettings(entry: ServiceRecord): string {
    const { settingsOf, isPolicyFixed, log } = this.#options;
    const configured = settingsOf(entry.key);
    const own = this.failovers?.settingsFor(entry, configured) ?? configured;
    const policy = isPolicyFixed(entry.key) ? "" : this.failovers?.policyFor(entry);
    const fault = applyServiceDefaults(entry, own, log, policy);
    for (const { service } of entry.upstream.standby?.groups ?? []) {
      const standby = service.isRemote ? this.entry(service.key) : undefined;
      if (standby !== undefined) this.applySettings(standby);
    }
    return fault;
  }

  /** Notifies the service's followers of a change that may start or end a failover. */
  reachabilityChanged(key: ServiceKey): void {
    // Notify later and only once, because many endpoints fail together, and the caller may itself be a follower.
    if (this.#unnotified.has(key)) return;
    this.#unnotified.add(key);
    this.#options.clock.after(0, () => {
      this.#unnotified.delete(key);
      this.#changed(key);
    });
  }

  socketsChanged(): void {
    for (const { key, upstream } of this.#entries.values()) {
      if (upstream.forbidden === undefined) continue;
      upstream.selectAgain();
      this.#changed(key);
    }
  }

  /** Call when the result of `modeOf` or `regionsOf` may have changed. */
  modeChanged(): void {
    for (const entry of this.#entries.values()) if (this.#secure(entry)) this.#changed(entry.key);
  }

  /** @returns whether the service's TLS configuration changed */
  #secure({ upstream, resources, set }: ServiceEntry): boolean {
    const { transport } = upstream;
    const { modeOf, regionsOf } = this.#options;
    const hasImportChanged = transport.updateImport(regionsOf?.(), resources, () =>
      set.endpoints(),
    );
    if (!transport.update(modeOf?.(), resources) && !hasImportChanged) return false;
    upstream.selectAgain();
    return true;
  }

  /**
   * Restores the services that an earlier run saved, except those that a server has sent.
   * @param savedAtMs on this run's monotonic clock; may be negative
   */
  restore(services: readonly SavedService[], savedAtMs?: number): void {
    for (const { namespace, service, defaults, endpoints, resume, ...record } of services) {
      const entry =
        this.#entries.get(serviceKey(namespace, service)) ?? this.#add(namespace, service);
      if (entry === undefined || entry.origin === "live") continue;
      entry.set = new EndpointSet();
      entry.set.restore(endpoints, resume);
      entry.resourcesPosition = record.resourcesPosition;
      this.#setResources(entry, record.resources);
      this.#secure(entry);
      this.#setDefaults(entry, defaults);
      entry.upstream.update(endpointsOf(entry));
      this.#options.sessionDrains?.followRollout(entry.upstream);
      this.hasSaved = true;
      entry.updatedAtMs = savedAtMs;
      entry.isConfirmed = true;
      this.#unused.delete(entry.key);
      this.#answered(entry, "saved");
      this.#changed(entry.key);
    }
  }

  refused(key: ServiceKey): void {
    const entry = this.#entries.get(key);
    if (entry !== undefined) entry.isRefused = true;
  }

  saved(): SavedService[] {
    const answered = [...this.#entries.values()].filter(({ origin }) => origin !== "waiting");
    return answered.flatMap((entry) => toSavedService(entry) ?? []);
  }

  inFlightOf(key: ServiceKey, endpoint: Endpoint): number {
    const sent = this.#entries.get(key)?.upstream.inFlightOf(endpoint.id, endpoint.registrationId);
    return (sent ?? 0) + (this.#options.foreignRequests?.()?.inFlightOf(key, endpoint) ?? 0);
  }

  /** Explains a count that includes something other than this agent's own requests. */
  reasonOf(key: ServiceKey, endpoint: Endpoint): string | undefined {
    if (this.#entries.get(key)?.upstream.keepsSessionsAt(endpoint.id))
      return "sticky sessions use the instance until sessionDrain has passed and their requests have ended";
    if (this.#options.foreignRequests?.()?.inFlightOf(key, endpoint))
      return "callers in other regions have requests in flight, or may not know of the drain yet";
    return undefined;
  }

  retiredOf(key: ServiceKey): readonly Endpoint[] {
    const retired = this.#entries.get(key)?.upstream.retired ?? [];
    const own = this.#options.foreignRequests?.()?.retiredOf?.(key) ?? [];
    return [...Array.from(retired, ({ endpoint }) => endpoint), ...own];
  }

  apply(update: WatchUpdate, epoch: number): EndpointUpdateResult | undefined {
    const { namespace, service } = update;
    const known = this.#entries.get(serviceKey(namespace, service));
    const entry = known ?? (this.wantsAll ? this.#add(namespace, service) : undefined);
    if (entry === undefined) return undefined;
    if (update.type === "service") return this.#applyRecord(entry, update, epoch);
    const { restarts, rules } = entry.upstream;
    const result = entry.set.apply(update, epoch, () => rules && lastResortSubsetsOf(rules));
    const wasWaiting = entry.origin === "waiting";
    const { awaited } = restarts;
    if (result.changed || result.outcome === "applied")
      restarts.updateFrom(entry.set, this.#options.clock.nowMs(), update.restarting);
    const hasChanged = result.changed || restarts.awaited !== awaited;
    if (hasChanged) this.#applyEndpoints(entry, result);
    if (result.outcome === "applied") {
      if (isServiceRecordDeleted(entry, update, epoch)) this.#applyRecord(entry, {}, epoch);
      this.#options.longConnections?.evicted(entry.upstream, result.evicted);
      const exists = update.kind !== "absent" || update.exists;
      this.#noteUse(entry, exists);
      entry.exists = exists;
      entry.isConfirmed ||= exists;
      entry.updatedAtMs = this.#options.clock.nowMs();
      this.#answered(entry, "live");
      this.#options.onChange("endpoints");
    }
    if (hasChanged || (wasWaiting && result.outcome === "applied")) this.#changed(entry.key);
    return result;
  }

  #applyEndpoints(entry: ServiceEntry, result: EndpointUpdateResult): void {
    const changes = entry.external ? undefined : result.changes;
    if (changes === undefined) entry.upstream.update(endpointsOf(entry));
    else entry.upstream.change(changes);
    if (isTimed(entry.upstream)) this.#timed.add(entry.upstream);
    const { deferredLoads } = entry.upstream;
    if (deferredLoads) this.#options.longConnections?.review(entry.upstream, deferredLoads);
    this.#options.sessionDrains?.follow(entry.upstream, changes);
    this.#reportForbidden(entry);
  }

  /**
   * When a lagging replica sends resources that are older than the ones in use, the agent defers them. This method
   * applies the deferred resources if the replica has not caught up within `ROLLBACK_DELAY_MS`. Call it periodically.
   */
  applyHeld(): void {
    for (const [entry, { content, epoch }] of this.#older.due(this.#options.clock.nowMs()))
      this.#applyRecord(entry, content, epoch);
  }

  /** Stops holding requests for replacements that have not arrived by `nowMs`. Call about once a second. */
  expireRestarts(nowMs: number): void {
    for (const upstream of this.#timed) {
      if (!isTimed(upstream)) this.#timed.delete(upstream);
      if (!upstream.restarts.expire(nowMs)) continue;
      upstream.selectAgain();
      this.#changed(upstream.key);
    }
  }

  #applyRecord(
    entry: ServiceEntry,
    update: ServiceRecordContent,
    epoch: number,
  ): EndpointUpdateResult | undefined {
    entry.recordEpoch = epoch;
    const isNewest = this.#older.admit(entry, update, epoch, this.#options.clock.nowMs());
    const refusal = isNewest ? this.#setResources(entry, update.resources) : "";
    const fault = this.#setDefaults(entry, update.defaults);
    this.#options.sessionDrains?.followRollout(entry.upstream);
    this.#secure(entry);
    if (entry.origin !== "waiting") this.#changed(entry.key);
    this.#options.onChange("rules");
    if (refusal !== "") return rejectedRecordResult("routes", refusal);
    return fault === "" ? undefined : rejectedRecordResult("policy", fault);
  }

  #add(namespace: string, service: string): ServiceEntry | undefined {
    if (!isName(namespace) || !isName(service)) return undefined;
    if (this.#entries.size >= MAX_SERVICES && !this.#makeRoom()) return undefined;
    const key = serviceKey(namespace, service);
    const { settingsOf, sockets, longConnections } = this.#options;
    const upstream = new UpstreamService(key, settingsOf(key), sockets);
    upstream.onIdle((endpoint) => this.#options.onIdle(key, endpoint));
    upstream.onSelected = () => {
      longConnections?.review(upstream);
      this.wakeWaiting();
    };
    upstream.waiting.onOccupied = () => {
      this.#occupied.add(upstream.waiting);
      this.onWaiting?.();
    };
    const entry: ServiceEntry = {
      key,
      upstream,
      set: new EndpointSet(),
      defaults: undefined,
      resources: undefined,
      origin: "waiting",
      exists: true,
      isConfirmed: false,
      updatedAtMs: undefined,
      unknownPolicy: "",
      isForbiddenReported: false,
      isInUse: false,
    };
    this.#entries.set(key, entry);
    this.#byName
      .getOrInsertComputed(namespace, () => new Map<string, ServiceEntry>())
      .set(service, entry);
    this.#secure(entry);
    return entry;
  }

  /** Drops deleted services, and unknown names without recent requests. Call about once a second. */
  forgetUnused(): void {
    for (const key of this.#unused.due(this.#options.clock.nowMs())) this.#forget(key);
  }

  /** Drops a service; its next request subscribes again. @returns false if the service is still in use */
  #forget(key: ServiceKey): boolean {
    const isNeeded =
      this.#followers.has(key) ||
      (this.#entries.get(key)?.upstream.openCount ?? 0) > 0 ||
      this.#options.isConfigured?.(key) === true;
    if (isNeeded) return false;
    const entry = this.#entries.get(key);
    if (entry !== undefined) {
      this.failovers?.release(entry);
      this.#inUse.delete(entry.upstream);
      this.#timed.delete(entry.upstream);
    }
    if (entry?.isConfirmed === false) this.#unknownNames.collect(entry.upstream.stats);
    this.#entries.delete(key);
    const { namespace, service } = splitServiceKey(key);
    const named = this.#byName.get(namespace);
    named?.delete(service);
    if (named?.size === 0) this.#byName.delete(namespace);
    this.#unused.delete(key);
    this.#options.onForget(namespace, service);
    return true;
  }

  /** Forgets a service without endpoints, so that neither guessed names nor finished services can fill the table. */
  #makeRoom(): boolean {
    for (const key of this.#unused.all()) if (this.#forget(key)) return true;
    if (!this.#isFullReported) {
      this.#isFullReported = true;
      const fields = { limit: MAX_SERVICES };
      this.#options.log.error(
        fields,
        "this agent watches as many services as it can; requests to others fail",
      );
    }
    return false;
  }

  #requested(key: ServiceKey): void {
    this.#unused.requested(key, this.#options.clock.nowMs());
  }

  /** Tracks whether a service is unused. Call after an update, before `exists` and `origin` are changed. */
  #noteUse({ key, set, external, origin, exists: existed }: ServiceEntry, exists: boolean): void {
    const gone = existed && origin !== "waiting" ? "ended" : "unknown";
    if (external?.length || !set.isEmpty) this.#unused.delete(key);
    else this.#unused.set(key, exists ? "empty" : gone, this.#options.clock.nowMs());
  }

  /** @returns why this agent cannot apply the default policy, or `""` on success. */
  #setDefaults(entry: ServiceEntry, defaults: ServiceDefaults | undefined): string {
    entry.defaults = defaults;
    return this.applySettings(entry);
  }

  /** @returns why this agent cannot apply the resources, or `""` on success. */
  #setResources(entry: ServiceEntry, resources: ServiceRecord["resources"]): string {
    const former = entry.upstream.rules;
    const refusal = applyServiceResources(entry, resources, this.#options.log);
    this.#followExternal(entry);
    this.failovers?.update(entry, this.#options.clock.nowMs());
    if (entry.upstream.rules === former) return refusal;
    for (const other of entry.upstream.rules?.needed ?? []) {
      const { namespace, service } = splitServiceKey(other);
      const named = this.subscribe(namespace, service);
      if (named !== undefined) named.isConfirmed = true;
    }
    return refusal;
  }

  #followExternal(entry: ServiceEntry): void {
    const { key, resources, upstream, set } = entry;
    const external = externalEndpointsOf(resources);
    if (external === entry.external) return;
    entry.external = external;
    upstream.externalAccess = external && new ExternalAccess(key, resources, this.#options);
    upstream.update(external ?? set.endpoints());
    this.#noteUse(entry, entry.exists);
  }

  /** Warns about a forbidden socket once per service, because registrations could otherwise flood the log. */
  #reportForbidden(entry: ServiceEntry): void {
    const { forbidden } = entry.upstream;
    if (forbidden === undefined || entry.isForbiddenReported) return;
    entry.isForbiddenReported = true;
    this.#options.log.warn({ service: entry.key }, explainForbidden(forbidden, entry.upstream));
  }

  #changed(key: ServiceKey): void {
    this.wakeWaiting();
    if (this.#entries.get(key)?.upstream.standby?.isNeededForDrain)
      this.#options.onLastDrain?.(key);
    for (const listener of this.#observers) listener();
    const followers = this.#followers.get(key);
    if (followers === undefined) return;
    for (const listener of [...followers]) listener();
  }

  #answered(entry: ServiceEntry, origin: "saved" | "live"): void {
    const isFirst = entry.origin === "waiting";
    entry.origin = origin;
    if (isFirst) entry.upstream.waiting.resumeAll();
  }
}
