import type {
  AttachSession,
  RegistryService,
  ServiceCatalog,
  ServiceState,
} from "../../../api/registry-service.ts";
import { ChangeLog } from "../../../discovery/change-log.ts";
import type { ReaderPlace } from "../../../discovery/core/reader-places.ts";
import type { ReplicaKnowledge } from "../../../discovery/core/replica-knowledge.ts";
import type { ServiceView } from "../../../discovery/core/service-view.ts";
import type { Discovery } from "../../../discovery/discovery.ts";
import { ServiceLongPolls } from "../../../discovery/service-long-polls.ts";
import { drainDeadlineMs } from "../../../drains/core/drain-deadline.ts";
import type { DrainResult } from "../../../drains/core/drain-result.ts";
import type { ServedLists } from "../../../drains/served-lists.ts";
import { leaseOf } from "../../../registry/attach-sessions.ts";
import type { AttachSink } from "../../../registry/attach-sink.ts";
import type { RegisterInput } from "../../../registry/core/admission.ts";
import type { InstanceRecord, RegisteredService } from "../../../registry/core/record.ts";
import type { LeaseKey, LeaseResult } from "../../../registry/core/registry.ts";
import { notSyncedError } from "../../../registry/find-record.ts";
import type { Page, PageRequest } from "../../../registry/page.ts";
import { checkBatchLimit } from "../../../shared/core/batch-limit.ts";
import type { Endpoint } from "../../../shared/core/endpoint.ts";
import type { Address, Metadata } from "../../../shared/core/instance.ts";
import type { InstanceId, ServiceKey } from "../../../shared/core/names.ts";
import type { RegistrationWarning } from "../../../shared/core/registration-warning.ts";
import type { ExplainedWeight } from "../../../shared/core/weight-source.ts";
import type { PermissionVerb, Principal } from "../../../shared/listener/authorizer.ts";
import { MaintenanceAccess, type MaintenanceParts } from "../maintenance/maintenance-access.ts";
import type { Imports } from "../regions/imports.ts";
import type { RegistryReplica } from "../registry-replica.ts";
import type { Guard } from "../rights/guard.ts";
import type { ServiceWeights } from "../weights/weights.ts";
import { AttachAccess } from "./attach-access.ts";
import { registrationWarnings } from "./registration-warnings.ts";

export class RegistryAccess implements RegistryService {
  readonly replicaId: string;
  readonly knowledge: ReplicaKnowledge;
  readonly reading: RegistryService["reading"];
  readonly isPassive: RegistryService["isPassive"];
  readonly isInMaintenance: RegistryService["isInMaintenance"];
  readonly maintenance: MaintenanceAccess;
  readonly #guard: Guard;
  readonly #replica: RegistryReplica;
  readonly #discovery: Discovery;
  readonly #changes: ServiceLongPolls;
  #log: ChangeLog | undefined;
  readonly #weights: ServiceWeights;
  readonly #imports: Imports;

  constructor(
    guard: Guard,
    replica: RegistryReplica,
    discovery: Discovery,
    parts: MaintenanceParts & {
      weights: ServiceWeights;
      regions: { imports: Imports };
      servedLists: ServedLists;
    },
  ) {
    const { weights, regions, servedLists, maintenanceRecords } = parts;
    this.maintenance = new MaintenanceAccess(guard, parts);
    this.reading = (reader, target) => {
      const key = (target.includes("/") ? target : `${target}/*`) as ServiceKey;
      return guard.may(reader.caller, "watch", key)
        ? servedLists.reading(reader, target, guard.places.of(reader.caller.peer))
        : () => undefined;
    };
    this.isPassive = (reader) => servedLists.isPassive(reader);
    this.isInMaintenance = ({ service, endpoint }) =>
      maintenanceRecords.isInMaintenance(service.key, endpoint);
    this.#imports = regions.imports;
    this.#weights = weights;
    this.replicaId = replica.replicaId;
    this.knowledge = discovery.knowledge;
    this.#guard = guard;
    this.#replica = replica;
    this.#discovery = discovery;
    this.#changes = new ServiceLongPolls(discovery);
  }

  register(caller: Principal, read: () => RegisterInput): InstanceRecord {
    return this.#guard.admit(caller, read, (input) => this.#replica.register(input));
  }

  trySave(record: InstanceRecord): Promise<void> | undefined {
    return this.#replica.trySave(record);
  }

  warningsFor({ peer }: Principal, record: InstanceRecord): RegistrationWarning[] {
    const resources = this.#discovery.resourcesOf(record.service.key);
    return registrationWarnings(record, {
      peer,
      resources,
      meshMode: this.#guard.rights.rules?.mode,
    });
  }

  checkRight(caller: Principal, verb: PermissionVerb, target: ServiceKey | LeaseKey): void {
    if (typeof target === "string") this.#guard.allow(caller, verb, target);
    else this.#guard.allowInstance(caller, verb, target);
  }

  placeOf({ peer }: Principal): ReaderPlace {
    return this.#guard.places.of(peer);
  }

  checkCaller(caller: Principal): void {
    this.#guard.rights.checkKnown(caller);
  }

  checkAddress(
    caller: Principal,
    service: ServiceKey,
    address: Address,
    probed: readonly string[],
  ): void {
    if (this.#guard.rights.rules === undefined) return;
    this.#guard.allow(caller, "register", service);
    this.#guard.rights.checkAddress(caller, service, address, probed);
  }

  holderOf(service: ServiceKey, id?: InstanceId): InstanceRecord | undefined {
    const records = this.#replica.registry.services.get(service)?.records;
    return id === undefined ? records?.any() : records?.get(id);
  }

  renew(caller: Principal, leases: readonly LeaseKey[]): LeaseResult[] | Promise<LeaseResult[]> {
    checkBatchLimit(leases.length, "leases");
    for (const lease of leases) this.#guard.allowInstance(caller, "register", lease);
    return this.#replica.renew(leases);
  }

  async deregister(caller: Principal, lease: LeaseKey): Promise<string> {
    this.#guard.allowInstance(caller, "deregister", lease);
    this.#guard.checkNotImported(lease.service);
    const find = (): InstanceRecord | undefined => this.#replica.registry.find(lease);
    if (lease.registrationId === "" && (find() !== undefined || this.knowledge.canReportNotFound))
      this.deregisterOnArrival(caller, `${lease.service}/${lease.instanceId}`, find);
    return this.#replica.deregister(lease);
  }

  deregisterOnArrival(
    caller: Principal,
    key: string,
    find: () => InstanceRecord | undefined,
  ): void {
    const deregister = async (lease: LeaseKey, atHlc: number): Promise<void> => {
      this.#guard.allowInstance(caller, "deregister", lease);
      await this.#replica.deregister(lease, atHlc);
    };
    // Errors are ignored here, because the guard logs denials and the journal logs failed writes.
    const end = (record: InstanceRecord, atHlc: number): void =>
      void deregister(leaseOf(record), atHlc).catch(() => undefined);
    this.#replica.lateDeregistrations.add(`${caller.name} ${key}`, { find, end });
  }

  async evict(caller: Principal, lease: LeaseKey): Promise<string> {
    this.#guard.allow(caller, "admin", lease.service, `evict ${lease.instanceId}`);
    this.#guard.checkNotImported(lease.service);
    this.#guard.checkNotExternal(lease.service);
    return this.#replica.evict(lease);
  }

  async drain(
    caller: Principal,
    lease: LeaseKey,
    deadlineMs: number | undefined,
    signal: AbortSignal,
  ): Promise<DrainResult> {
    this.#guard.allowInstance(caller, "drain", lease);
    this.#guard.checkNotImported(lease.service);
    this.#guard.checkNotExternal(lease.service);
    return this.#replica.drain(lease, drainDeadlineMs(deadlineMs), signal);
  }

  async undrain(caller: Principal, lease: LeaseKey): Promise<number> {
    this.#guard.allowInstance(caller, "drain", lease, "undrain");
    this.#guard.checkNotImported(lease.service);
    this.#guard.checkNotExternal(lease.service);
    const record = this.#replica.registry.find(lease);
    if (record !== undefined)
      await this.maintenance.endBeforeUndrain(caller, record, lease.registrationId === "");
    return this.#replica.undrain(lease);
  }

  attach(caller: Principal, clientId: string, sink: AttachSink): AttachSession {
    return new AttachAccess(this.#guard, caller, sink, () => this.#replica.attach(clientId, sink));
  }

  listServices(caller: Principal, namespace: string, page: PageRequest): Page<RegisteredService> {
    this.#guard.allowAll(caller, "list", namespace);
    const found = this.#replica.listServices(namespace, page);
    if (found.items.length === 0 && page.token === "" && !this.knowledge.canReportNotFound)
      throw notSyncedError("any service");
    return found;
  }

  listInstances(
    caller: Principal,
    service: ServiceKey,
    metadata: Metadata,
    page: PageRequest,
  ): Page<InstanceRecord> {
    this.#guard.allow(caller, "list", service);
    return this.#replica.listInstances(service, metadata, page);
  }

  find(caller: Principal, lease: LeaseKey): InstanceRecord | undefined {
    this.#guard.allow(caller, "list", lease.service);
    return this.#replica.registry.find(lease);
  }

  resolve(caller: Principal, service: ServiceKey): ServiceState {
    this.#guard.allow(caller, "watch", service);
    return this.#stateOf(service);
  }

  resolveCallable(caller: Principal, service: ServiceKey): ServiceState {
    const view = this.#imports.find(service);
    if (view === undefined) return this.resolve(caller, service);
    this.#guard.allow(caller, "watch", service);
    return { view, epoch: this.#discovery.epoch, isComplete: this.#imports.isCurrent(service) };
  }

  catalog(caller: Principal, namespace: string): ServiceCatalog {
    this.#guard.allowAll(caller, "watch", namespace);
    this.#discovery.commit();
    return this.#catalogOf(namespace);
  }

  async catalogSince(
    caller: Principal,
    namespace: string,
    version: number,
    signal: AbortSignal,
  ): Promise<ServiceCatalog> {
    this.#guard.allowAll(caller, "watch", namespace);
    if (version < 0) this.#discovery.commit();
    if (this.#discovery.version === version) await this.#changes.next(signal);
    this.#stillAllowed(() => this.#guard.allowAll(caller, "watch", namespace));
    return this.#catalogOf(namespace);
  }

  async changedSince(
    caller: Principal,
    service: ServiceKey,
    version: number,
    signal: AbortSignal,
  ): Promise<ServiceState> {
    this.#guard.allow(caller, "watch", service);
    if (version < 0) this.#discovery.commit();
    await this.#changes.changedSince(service, version, signal);
    this.#stillAllowed(() => this.#guard.allow(caller, "watch", service));
    return this.#stateOf(service);
  }

  isAnnounced(record: InstanceRecord): boolean {
    return this.#replica.isAnnounced(record);
  }

  leaseRemainingMs(record: InstanceRecord): number {
    return this.#replica.leaseRemainingMs(record);
  }

  weightOf(service: ServiceKey, endpoint: Endpoint): ExplainedWeight {
    return this.#weights.explain(service, endpoint);
  }

  describeWeights(service: ServiceKey): string {
    return this.#weights.describe(service);
  }

  /** Repeats an access check, because a permission may be revoked while a blocking query waits. */
  #stillAllowed(check: () => void): void {
    if (this.#guard.rights.rules !== undefined) check();
  }

  #catalogOf(namespace: string): ServiceCatalog {
    const { version, epoch } = this.#discovery;
    const isInside = (view: ServiceView) => namespace === "" || view.namespace === namespace;
    const isListed = (view: ServiceView) => view.exists && isInside(view);
    return {
      version,
      epoch,
      canServe: this.knowledge.canServeCatalog,
      canDeny: this.knowledge.canDenyFromCatalog,
      services: () => this.#discovery.views().filter(isListed),
      find: (key) => [this.#discovery.find(key)].find((view) => view && isListed(view)),
      changedSince: (known) => this.#changeLog().since(known)?.filter(isInside),
    };
  }

  /** Creates the change log on first use, so that only servers that keep an index pay the cost of the log. */
  #changeLog(): ChangeLog {
    if (this.#log === undefined) {
      this.#log = new ChangeLog(this.#discovery.version);
      this.#discovery.follow(this.#log);
    }
    return this.#log;
  }

  #stateOf(service: ServiceKey): ServiceState {
    const { epoch } = this.#discovery;
    return {
      view: this.#replica.resolve(service),
      epoch,
      isComplete: this.knowledge.canDenyExistence,
    };
  }
}
