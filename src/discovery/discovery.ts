import type { InstanceRecord, RegisteredService } from "../registry/core/record.ts";
import type { RegistryObserver } from "../registry/core/registry-listener.ts";
import { type PolicyOverrides, withOverrides } from "../routing/core/service-policy.ts";
import type { Endpoint, EndpointRemoval, RemovalReason } from "../shared/core/endpoint.ts";
import type { ServiceDefaults } from "../shared/core/instance.ts";
import { type ServiceKey, splitServiceKey } from "../shared/core/names.ts";
import type { DeliveredResource, ResourcesRevision } from "../shared/core/resource.ts";
import type { Clock } from "../shared/timing/clock.ts";
import { ChangeBatcher } from "./change-batcher.ts";
import { AbsentCallers } from "./core/drain-state/absent-callers.ts";
import type { ServiceAgent } from "./core/drain-state/drain-barrier.ts";
import type { ReplicaKnowledge, ReplicaPhase } from "./core/replica-knowledge.ts";
import { ServiceView } from "./core/service-view.ts";
import { withRegisteredWeight, withWeight } from "./core/weighted-endpoint.ts";
import type { DiscoveryForFollowers, Follower } from "./follower.ts";
import { RestartPublisher } from "./restart-publisher.ts";
import { ServiceSource } from "./service-source.ts";

type Weigh = (key: ServiceKey, registered: Endpoint) => number;

export interface AttachedResources {
  readonly list: readonly DeliveredResource[] | undefined;
  readonly position: ResourcesRevision | undefined;
}

type Inherit = (
  key: ServiceKey,
  own: AttachedResources | undefined,
) => AttachedResources | undefined;

/** Turns the registry's changes into versions of services, and sends each to its followers. */
export class Discovery implements RegistryObserver, DiscoveryForFollowers, ReplicaPhase {
  readonly epoch: number;
  readonly knowledge: ReplicaKnowledge;
  readonly absentCallers = new AbsentCallers();
  version = 0;
  /** The last version that changed the resources of any service. */
  resourcesVersion = 0;
  isSettled = false;
  isRestored = false;
  awaitsPeers = false;
  awaitsContact = false;
  #isCutOff = false;
  readonly #services = new Map<ServiceKey, PublishedService>();
  readonly source: ServiceSource = new ServiceSource(this);
  readonly #staged = new Set<PublishedService>();
  /** Operators' policies by service, including services without registered instances. */
  readonly #overrides = new Map<ServiceKey, PolicyOverrides>();
  /** The resources that agents receive, by service, including services without registered instances. */
  readonly #resources = new Map<ServiceKey, AttachedResources>();
  /** Services that exist because of their resources, even without registered instances. */
  readonly #virtual = new Set<ServiceKey>();
  /** Services that exist because they can fail over to another region. */
  #keptListed: ReadonlySet<ServiceKey> = new Set();
  readonly #followers: Follower[] = [];
  readonly #progressListeners: ((service: ServiceKey) => void)[] = [];
  readonly #batcher: ChangeBatcher;
  readonly #restarts: RestartPublisher;
  #isUrgent = false;
  #inherit: Inherit = (_key, own) => own;
  readonly attachedTo = (key: ServiceKey): AttachedResources | undefined =>
    this.#inherit(key, this.#resources.get(key));
  #weightOf: Weigh = (_key, { weight }) => weight;
  #isWithheld: (key: ServiceKey, registered: Endpoint) => boolean = () => false;
  readonly #weigh: Weigh = (key, registered) =>
    this.#isWithheld(key, registered) ? 0 : this.#weightOf(key, registered);
  /** Adds or removes the mark of maintenance. `republish` the endpoints for which the result changes. */
  markMaintenance: (key: ServiceKey, endpoint: Endpoint) => Endpoint = (_key, endpoint) => endpoint;
  readonly #toPublished = (key: ServiceKey, registered: Endpoint): Endpoint =>
    withWeight(this.markMaintenance(key, registered), this.#weigh(key, registered));

  constructor(clock: Clock, epoch: number, knowledgeOf: (phase: ReplicaPhase) => ReplicaKnowledge) {
    this.epoch = epoch;
    this.knowledge = knowledgeOf(this);
    this.#batcher = new ChangeBatcher(clock, () => this.#flush());
    this.#restarts = new RestartPublisher(clock, ({ key }) => {
      this.#stage(key);
      this.commit();
    });
  }

  /** Cancels the timers that would delay the exit of the process. */
  stop(): void {
    this.#restarts.stop();
  }

  follow(follower: Follower): void {
    this.#followers.push(follower);
  }

  get isCutOff(): boolean {
    return this.#isCutOff;
  }

  upserted(record: InstanceRecord): void {
    const service = this.#stage(record.service.key);
    service.isRegistered = true;
    service.stage(record.endpoint);
    if (record.isDraining) this.#isUrgent = true;
  }

  /** Queues an endpoint or a removal for publication, without a change in the registry. */
  republish(key: ServiceKey, change: Endpoint | EndpointRemoval): void {
    this.#stage(key).stage(change);
  }

  removed(record: InstanceRecord, reason: RemovalReason): void {
    const { id, registrationId } = record.instance;
    // An expired instance may return. With the version, agents can tell a return from a lagging replica's stale data.
    const version = reason === "expired" && { contentVersion: record.endpoint.contentVersion };
    this.#stage(record.service.key).stage({ id, registrationId, reason, ...version });
    this.#isUrgent = true;
  }

  serviceChanged(service: Pick<RegisteredService, "key" | "defaults">): void {
    this.#stage(service.key).stageDefaults(service.defaults);
  }

  forgotten(key: ServiceKey): void {
    const service = this.#services.get(key);
    if (service === undefined) return;
    service.isRegistered = false;
    if (this.#virtual.has(key)) return;
    // Followers must hear of the change even if the service stays listed, because `isOwn` has changed.
    this.#staged.add(service);
    if (!this.#keptListed.has(key)) service.stageEnd();
  }

  /** Whether the service would also exist without `keepListed`. */
  isOwn({ key, exists }: ServiceView): boolean {
    if (!this.#keptListed.has(key)) return exists;
    return exists && (this.#virtual.has(key) || this.#services.get(key)?.isRegistered === true);
  }

  /** Sets the services that can fail over, and therefore exist without instances. `publish` sends the change. */
  keepListed(keys: ReadonlySet<ServiceKey>): void {
    this.commit();
    const former = this.#keptListed;
    this.#keptListed = keys;
    for (const key of former)
      if (!keys.has(key) && !this.#services.get(key)?.isRegistered) this.forgotten(key);
    for (const key of keys)
      if (!this.find(key)?.exists) this.#stage(key).stageOverrides(this.#overrides.get(key));
  }

  /** Overrides the registered defaults; `undefined` removes the operator's policy. `publish` sends the change. */
  setPolicyOverrides(key: ServiceKey, overrides: PolicyOverrides | undefined): void {
    if (overrides === undefined) this.#overrides.delete(key);
    else this.#overrides.set(key, overrides);
    const service = this.#services.get(key);
    if (service === undefined) return;
    service.stageOverrides(overrides);
    // A policy alone does not make a service exist.
    if (service.view.exists) this.#staged.add(service);
  }

  weighWith(weigh: Weigh): void {
    this.#weightOf = weigh;
  }

  /** Sets the predicate for endpoints that are published with weight 0, and so get requests only as a last resort. */
  withholdWith(isWithheld: (key: ServiceKey, registered: Endpoint) => boolean): void {
    this.#isWithheld = isWithheld;
  }

  /** Recomputes a service's weights. `publish` sends the weights that changed. */
  reweigh(key: ServiceKey): void {
    const service = this.#services.get(key);
    if (service?.stageWeights(this.#weigh)) this.#staged.add(service);
  }

  /**
   * Sets the resources in the service's record. `publish` sends the change.
   * @param isVirtual whether the resources make the service exist without instances
   */
  attach(
    key: ServiceKey,
    resources: readonly DeliveredResource[],
    isVirtual = false,
    position?: ResourcesRevision,
  ): void {
    if (resources.length === 0 && position === undefined) this.#resources.delete(key);
    else
      this.#resources.set(key, { list: resources.length === 0 ? undefined : resources, position });
    if (isVirtual) this.#virtual.add(this.#stage(key).view.key);
    else if (this.#virtual.delete(key) && !this.#stage(key).isRegistered) this.forgotten(key);
    this.refreshRecord(key);
  }

  /** Adds a function that extends the resources of all services, including future ones, such as by a namespace's. */
  inheritWith(inherit: Inherit): void {
    const former = this.#inherit;
    this.#inherit = (key, own) => inherit(key, former(key, own));
  }

  /** Rebuilds a service's record after its own or its inherited resources have changed. `publish` sends the change. */
  refreshRecord(key: ServiceKey): void {
    this.setPolicyOverrides(key, this.#overrides.get(key));
  }

  /** Sends staged changes: at once, or within 2 ms together with later ones. Removals never wait. */
  publish(): void {
    if (this.#staged.size > 0) this.#batcher.changed(this.#isUrgent);
  }

  /** Sends staged changes immediately, so that all later responses include them. */
  commit(): void {
    if (this.#staged.size > 0) this.#batcher.changed(true);
  }

  restored(): void {
    this.commit();
    this.isRestored = true;
    for (const follower of this.#followers) follower.restored?.();
  }

  stopAwaitingPeers(): void {
    this.commit();
    this.awaitsPeers = false;
    for (const follower of this.#followers) follower.restored?.();
  }

  stopAwaitingContact(): void {
    this.awaitsContact = false;
    this.#notifyIfComplete();
  }

  settle(): void {
    this.commit();
    this.isSettled = true;
    this.#notifyIfComplete();
  }

  /** Records whether this replica is cut off from its peers, in which case an unlisted service may still exist. */
  setCutOff(isCutOff: boolean): void {
    if (isCutOff === this.#isCutOff) return;
    this.#isCutOff = isCutOff;
    this.#notifyIfComplete();
  }

  find(key: ServiceKey): ServiceView | undefined {
    return this.#services.get(key)?.view;
  }

  /** The resources that agents receive for a service, even before its first instance is published. */
  resourcesOf(key: ServiceKey): readonly DeliveredResource[] | undefined {
    return this.attachedTo(key)?.list;
  }

  views(): ServiceView[] {
    return Array.from(this.#services.values(), ({ view }) => view);
  }

  /** Returns a service's view, even if the service does not exist, and pins it until the matching `release`. */
  hold(key: ServiceKey): ServiceView {
    const service = this.#serviceOf(key);
    service.holders++;
    return service.view;
  }

  release(key: ServiceKey): void {
    const service = this.#services.get(key);
    if (service === undefined || --service.holders > 0) return;
    if (!service.view.exists && !this.#staged.has(service)) this.#services.delete(key);
  }

  agentsOf(service: ServiceKey): ServiceAgent[] {
    return this.#followers.flatMap((follower) => [...(follower.agentsOf?.(service) ?? [])]);
  }

  /** Called by followers when an agent of the service applies a version, becomes idle, connects or disconnects. */
  progressed(service: ServiceKey): void {
    for (const listener of this.#progressListeners) listener(service);
  }

  onProgress(listener: (service: ServiceKey) => void): void {
    this.#progressListeners.push(listener);
  }

  #notifyIfComplete(): void {
    if (!this.knowledge.canDenyExistence) return;
    this.commit();
    for (const follower of this.#followers) follower.completed?.();
  }

  #stage(key: ServiceKey): PublishedService {
    const service = this.#serviceOf(key);
    this.#staged.add(service);
    return service;
  }

  #serviceOf(key: ServiceKey): PublishedService {
    return this.#services.getOrInsertComputed(
      key,
      () => new PublishedService(key, this.version, this.#overrides.get(key)),
    );
  }

  /** @returns whether any client follows a changed service */
  #flush(): boolean {
    this.#isUrgent = false;
    const version = ++this.version;
    let isFollowed = false;
    for (const service of this.#staged) {
      const { view } = service;
      const { version: before, resources } = view;
      service.commit(version, this.#toPublished, this.attachedTo);
      if (view.resources !== resources || (resources && !view.exists))
        this.resourcesVersion = version;
      this.#restarts.update(view, version);
      for (const follower of this.#followers) {
        if (follower.changed(view, before)) isFollowed = true;
      }
      if (!view.exists && service.holders === 0) this.#services.delete(view.key);
    }
    this.#staged.clear();
    return isFollowed;
  }
}

class PublishedService {
  readonly view: ServiceView;
  /** The number of `hold` calls that pin the view, even if the service does not exist. */
  holders = 0;
  /** Whether an instance has registered since the registry last removed the service. */
  isRegistered = false;
  #changes: (Endpoint | EndpointRemoval)[] = [];
  #hasNewDefaults = false;
  #isEnding = false;
  /** Defaults that instances registered, and the operator's overrides, which take precedence. */
  #defaults: ServiceDefaults | undefined;
  #overrides: PolicyOverrides | undefined;

  constructor(key: ServiceKey, version: number, overrides: PolicyOverrides | undefined) {
    const { namespace, service } = splitServiceKey(key);
    this.view = new ServiceView(key, namespace, service, version);
    this.#overrides = overrides;
  }

  stage(change: Endpoint | EndpointRemoval): void {
    this.#changes.push(change);
  }

  stageDefaults(defaults: ServiceDefaults | undefined): void {
    this.#defaults = defaults;
    this.#hasNewDefaults = true;
  }

  stageEnd(): void {
    this.#isEnding = true;
    if (this.#defaults !== undefined) this.stageDefaults(undefined);
  }

  stageOverrides(overrides: PolicyOverrides | undefined): void {
    this.#overrides = overrides;
    this.#hasNewDefaults = true;
  }

  /** @returns whether any weight differs from the published one */
  stageWeights(weigh: Weigh): boolean {
    const { view } = this;
    const outdated = view
      .endpoints()
      .filter((endpoint) => weigh(view.key, withRegisteredWeight(endpoint)) !== endpoint.weight);
    // Prepended, so that the newer changes that are already staged take precedence.
    this.#changes = [...outdated.map(withRegisteredWeight), ...this.#changes];
    return outdated.length > 0;
  }

  /** Publishes the staged changes as one version; the last of several changes to an id wins. */
  commit(
    version: number,
    toPublished: (key: ServiceKey, registered: Endpoint) => Endpoint,
    attachedTo: (key: ServiceKey) => AttachedResources | undefined,
  ): void {
    for (const change of this.#changes) {
      if ("reason" in change) this.view.remove(change, version);
      else this.view.upsert(toPublished(this.view.key, change), version);
    }
    this.#changes = [];
    const mayPublishRecord = this.#hasNewDefaults || this.view.serviceVersion === 0;
    const resources = mayPublishRecord ? attachedTo(this.view.key) : undefined;
    // Publish a service's existing resources and policy with its first registration, even if that declares no defaults.
    const isFirst = (this.#overrides ?? resources) !== undefined && this.view.serviceVersion === 0;
    if (this.#hasNewDefaults || isFirst) {
      this.view.resources = resources?.list;
      this.view.resourcesPosition = resources?.position;
      this.view.setDefaults(withOverrides(this.#defaults, this.#overrides), version);
    }
    this.#hasNewDefaults = false;
    // An instance may have registered after the service's removal was staged.
    if (this.#isEnding && this.view.size === 0) this.view.forget(version);
    this.#isEnding = false;
  }
}
