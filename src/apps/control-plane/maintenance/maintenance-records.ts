import type { MaintenanceTarget } from "../../../api/maintenance-service.ts";
import { withMaintenance } from "../../../discovery/core/weighted-endpoint.ts";
import type { Discovery } from "../../../discovery/discovery.ts";
import type { InstanceRecord } from "../../../registry/core/record.ts";
import type { RegistryObserver } from "../../../registry/core/registry-listener.ts";
import type { JournaledRegistry } from "../../../registry/journaled-registry.ts";
import type { Endpoint } from "../../../shared/core/endpoint.ts";
import { renewsAtAnyReplica } from "../../../shared/core/eureka-native.ts";
import type { InstanceId, ServiceKey } from "../../../shared/core/names.ts";
import { resourceKey, splitResourceKey } from "../../../shared/core/resource.ts";
import type { ValidInstance } from "../../../shared/core/validate-instance.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { decodeConsulNative } from "../compat/consul/registration.ts";
import { decodeEurekaNative, withOverrideRevision } from "../compat/eureka/native.ts";
import type { ResourceDelivery } from "../resources/delivery.ts";
import type { Resources } from "../resources/resources.ts";
import { Coverage, type CoveredInstance, type MaintenanceRecord } from "./coverage.ts";
import { MAINTENANCE, type MaintenanceSpec } from "./maintenance-kind.ts";

/** How long an override outlasts its instance if no replica saw the removal. Source: Eureka's `overriddenInstanceStatusMap`. */
const UNUSED_OVERRIDE_MS = 3_600_000;

export interface MaintenanceRecordsOptions {
  readonly registry: JournaledRegistry;
  readonly resources: Resources;
  readonly delivery: ResourceDelivery;
  readonly discovery: Discovery;
  /** A clock with the cluster's agreed wall time. */
  readonly clock: Clock;
}

/**
 * Keeps the instances that maintenance covers draining, and marks their endpoints, so that they are no last resort. Every
 * replica does so for every instance. Each decision names the revision of the records behind it, and a replica that has older
 * records leaves the decision alone.
 */
export class MaintenanceRecords implements RegistryObserver {
  readonly #options: MaintenanceRecordsOptions;
  readonly #records = new Map<ServiceKey, MaintenanceRecord>();
  /** The overrides that have ended and wait for their deletion. They are remembered, because tombstones are not. */
  readonly #ended = new WeakSet<MaintenanceRecord>();
  readonly #absentSinceMs = new WeakMap<MaintenanceRecord, number>();
  readonly #changed = new Set<InstanceRecord>();
  #coverage = new Coverage([]);
  #revision: number;
  #isReviewDue = false;

  constructor(options: MaintenanceRecordsOptions) {
    this.#options = options;
    const { registry, resources, delivery, discovery } = options;
    const { history } = resources.store;
    this.#revision = history
      .latest()
      .reduce(
        (last, { key, revision }) =>
          splitResourceKey(key).kind === MAINTENANCE.name ? Math.max(last, revision) : last,
        0,
      );
    delivery.follow(MAINTENANCE, (name, spec) => {
      if (spec === undefined) this.#records.delete(name);
      else this.#records.set(name, { name, spec });
      const revision =
        resources.store.history.newest(resourceKey(MAINTENANCE.name, name))?.revision ?? 0;
      this.#revision = Math.max(this.#revision, revision);
      this.#coverage = new Coverage([...this.#records.values()]);
      this.#isReviewDue = true;
      // Deferred, so that the changes that a replica receives together count together.
      queueMicrotask(() => this.review());
    });
    registry.records.maintenanceOf = (service, instance) =>
      this.covering(service, instance).length > 0 ? this.#revision : undefined;
    discovery.markMaintenance = (service, endpoint) =>
      withMaintenance(endpoint, this.isInMaintenance(service, endpoint));
    registry.observe(this);
  }

  upserted(record: InstanceRecord): void {
    if (this.#records.size > 0 || record.process.decision.maintenanceRevision !== undefined)
      this.#changed.add(record);
  }

  publish(): void {
    if (this.#changed.size === 0) return;
    const changed = [...this.#changed];
    this.#changed.clear();
    if (changed.filter((record) => this.#enforce(record)).length > 0)
      this.#options.registry.publish();
  }

  /** Applies changed records to all instances. */
  review(): void {
    if (!this.#isReviewDue) return;
    this.#isReviewDue = false;
    const { discovery } = this.#options;
    for (const record of this.#instances()) {
      this.upserted(record);
      if (!record.isDraining) continue;
      // An instance that was drained before has no change in the registry.
      const { service, id, endpoint } = record;
      const isMarked = discovery.find(service.key)?.get(id)?.isInMaintenance === true;
      if (isMarked !== this.isInMaintenance(service.key, endpoint))
        discovery.republish(service.key, endpoint);
    }
    this.publish();
    discovery.commit();
  }

  all(): MaintenanceRecord[] {
    return [...this.#records.values()].filter((one) => !this.#hasEnded(one));
  }

  naming(target: MaintenanceTarget): MaintenanceRecord[] {
    return this.#coverage.naming(target).filter((one) => !this.#hasEnded(one));
  }

  covering(service: ServiceKey, instance: CoveredInstance): MaintenanceRecord[] {
    return this.#coverage.covering(service, instance).filter((one) => !this.#hasEnded(one));
  }

  /** Returns the registered instances of each record, which need not be stored. */
  instancesOf(records: readonly MaintenanceRecord[]): Map<MaintenanceRecord, InstanceRecord[]> {
    const found = new Map(records.map((one): [MaintenanceRecord, InstanceRecord[]] => [one, []]));
    const coverage = new Coverage(records);
    const hasMachine = records.some(({ spec }) => spec.machine !== undefined);
    for (const instance of hasMachine
      ? this.#instances()
      : records.flatMap((one) => this.#instanceOf(one) ?? []))
      for (const one of coverage.covering(instance.service.key, instance.instance))
        found.get(one)?.push(instance);
    return found;
  }

  /** Changes a stored record, and applies the change before it resolves. @returns the revision @throws MeshError */
  async change(
    name: ServiceKey,
    changedBy: string,
    edit: (spec: MaintenanceSpec | undefined) => MaintenanceSpec | undefined,
  ): Promise<number> {
    const request = { etag: "", isValidateOnly: false, requestId: "", changedBy };
    const { revision } = await this.#options.resources.update(MAINTENANCE, name, edit, request);
    this.review();
    // The store is current now, so a higher revision in a decision stems from a store that has been replaced.
    const record = this.#records.get(name);
    for (const one of (record && this.instancesOf([record]).get(record)) ?? [])
      if (!one.isDraining && this.#enforce(one, true)) this.#options.registry.publish();
    return revision.revision;
  }

  /** Notes in a Eureka registration that its drain is an override. Unlike a record, this needs no quorum. */
  async markOverride(record: InstanceRecord): Promise<void> {
    const { registry } = this.#options;
    const { instance, defaults, operatorRevision } = record;
    if (record.isGone || !record.isDraining || !renewsAtAnyReplica(instance)) return;
    const native = withOverrideRevision(instance.native ?? "", operatorRevision);
    const marked = { ...instance, native, registrationId: "", generation: 0 } as ValidInstance;
    await registry.trySave(registry.registerAlone({ instance: marked, defaults }));
  }

  /** Cancels an instance's drain. If a record covers the instance, the drain continues as that record's. */
  async undrain(record: InstanceRecord): Promise<void> {
    const { registry, clock } = this.#options;
    if (this.covering(record.service.key, record.instance).length === 0)
      await registry.setDraining(record, false);
    else if (record.process.decision.maintenanceRevision === undefined) {
      registry.records.setDraining(record, false, clock.wallMs());
      this.#enforce(record);
      registry.publish();
    }
  }

  /** Deletes the overrides that have ended, and repeats a review that was incomplete. Call periodically. */
  sweep(): void {
    const { discovery, clock } = this.#options;
    this.review();
    for (const record of this.#records.values()) {
      if (record.spec.override === undefined) continue;
      const isAbsent =
        discovery.knowledge.canDenyExistence && this.#instanceOf(record) === undefined;
      const sinceMs = (isAbsent ? this.#absentSinceMs.get(record) : undefined) ?? clock.nowMs();
      this.#absentSinceMs.set(record, sinceMs);
      if (!this.#hasEnded(record) && clock.nowMs() - sinceMs < UNUSED_OVERRIDE_MS) continue;
      const edit = (spec: MaintenanceSpec | undefined) =>
        spec?.startedAt === record.spec.startedAt ? undefined : spec;
      // The next sweep repeats a failed deletion.
      this.change(record.name, "weir server", edit).catch(() => undefined);
    }
  }

  /** Whether agents must never select a registered endpoint. A record is only one of the causes. */
  isInMaintenance(service: ServiceKey, endpoint: Endpoint): boolean {
    if (endpoint.state !== "draining") return false;
    if (this.covering(service, endpoint).length > 0) return true;
    if (decodeEurekaNative(endpoint.native).overrideRevision === endpoint.operatorRevision)
      return true;
    // A peer's decision may arrive before its record, and Consul's maintenance has no record if it began without a quorum.
    const record = this.#options.registry.records.services.get(service)?.records.get(endpoint.id);
    const consul = decodeConsulNative(endpoint.native);
    const reason = consul?.maintenance ?? consul?.nodeMaintenance;
    return (record?.process.decision.maintenanceRevision ?? reason) !== undefined;
  }

  /** @returns whether the instance's drain changed */
  #enforce(record: InstanceRecord, isCurrent = false): boolean {
    const { registry, resources, clock } = this.#options;
    const { isDraining, maintenanceRevision } = record.process.decision;
    if (record.isGone || (!isCurrent && (maintenanceRevision ?? 0) > this.#revision)) return false;
    const isCovered = this.covering(record.service.key, record.instance).length > 0;
    if (isCovered === isDraining || (isDraining && maintenanceRevision === undefined)) return false;
    if (!isCovered && !resources.isWhole) {
      this.#isReviewDue = true;
      return false;
    }
    registry.records.setDraining(record, isCovered, clock.wallMs(), {
      maintenanceRevision: this.#revision,
    });
    return true;
  }

  /** Consul ends a service's maintenance at its deregistration, and Eureka ends an override when the lease ends too. */
  #hasEnded(record: MaintenanceRecord): boolean {
    const { override, service, instance } = record.spec;
    if (override === undefined) return false;
    const hasEnded = this.#options.registry.records
      .stateOf(service as ServiceKey, instance as InstanceId)
      .some(
        ({ firstHlc, end }) =>
          end !== undefined &&
          end.reason !== "superseded" &&
          firstHlc >= override.firstRegistered &&
          (end.reason !== "expired" || override.api === "Eureka"),
      );
    if (hasEnded) this.#ended.add(record);
    return this.#ended.has(record);
  }

  #instanceOf({ spec: { service, instance } }: MaintenanceRecord): InstanceRecord | undefined {
    return this.#options.registry.records.services
      .get(service as ServiceKey)
      ?.records.get(instance as InstanceId);
  }

  *#instances(): Iterable<InstanceRecord> {
    for (const service of this.#options.registry.records.services.values())
      yield* service.records.values();
  }
}
