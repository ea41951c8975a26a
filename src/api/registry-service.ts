import type { ReaderPlace } from "../discovery/core/reader-places.ts";
import type { ReplicaKnowledge } from "../discovery/core/replica-knowledge.ts";
import type { ServiceView } from "../discovery/core/service-view.ts";
import type { AgentView } from "../discovery/watch/agent-views.ts";
import type { DrainResult } from "../drains/core/drain-result.ts";
import type { ListReader } from "../drains/list-reader.ts";
import type { AttachSink, DeregisterResult } from "../registry/attach-sink.ts";
import type { RegisterInput } from "../registry/core/admission.ts";
import type { InstanceRecord, RegisteredService } from "../registry/core/record.ts";
import type { LeaseKey, LeaseResult } from "../registry/core/registry.ts";
import type { FrozenScope } from "../registry/core/self-preservation.ts";
import type { Page, PageRequest } from "../registry/page.ts";
import type { BusSummary, ClusterSummary } from "../replication/cluster-status.ts";
import type { ReplicatedMember } from "../replication/cluster-view.ts";
import type { Endpoint } from "../shared/core/endpoint.ts";
import type { Address, Health, Metadata } from "../shared/core/instance.ts";
import type { MeshError } from "../shared/core/mesh-error.ts";
import type { InstanceId, ServiceKey } from "../shared/core/names.ts";
import type { RegistrationWarning } from "../shared/core/registration-warning.ts";
import type { ExplainedWeight } from "../shared/core/weight-source.ts";
import type { PermissionVerb, Principal } from "../shared/listener/authorizer.ts";
import type { BusState } from "../shared/nats/bus.ts";
import type { PolicyStoreState } from "../shared/nats/policy-store.ts";
import type { MaintenanceService } from "./maintenance-service.ts";
import type { MeshEvent } from "./mesh-event.ts";
import type { ServerProcessState, StateDirectoryState, StatusSummary } from "./server.ts";

/**
 * One caller's Attach session. Each message needs the same permissions as the corresponding unary call, and counts as a
 * heartbeat.
 */
export interface AttachSession {
  readonly id: string;
  /** Whether the session's registrations are visible to the clients of all replicas. */
  readonly isShared: boolean;
  /**
   * Registers a batch and notifies agents.
   * @param read decodes one item; if it throws, only that item is rejected
   * @returns the record or the error for each item
   * @throws MeshError INVALID_ARGUMENT if the batch is too large
   */
  register<Item>(
    batch: readonly Item[],
    read: (item: Item, index: number) => RegisterInput,
  ): (InstanceRecord | MeshError)[];
  beat(): void;
  setHealth(reports: readonly HealthReport[]): void;
  deregister(leases: readonly LeaseKey[]): Promise<DeregisterResult[]>;
  closed(): void;
}

/** The result of a client's own health check of an instance. */
export interface HealthReport {
  readonly lease: LeaseKey;
  readonly health: Health;
}

/** The state of a service as it is sent to agents. */
export interface ServiceState {
  readonly view: ServiceView;
  /** The versions in `view` are comparable only within one epoch. */
  readonly epoch: number;
  /** Whether the replica knows all instances, so that an unlisted instance does not exist. */
  readonly isComplete: boolean;
}

/** All services of a namespace, for protocols whose clients fetch the whole list at once. */
export interface ServiceCatalog {
  /** Increases when any service changes. Versions are comparable only within one epoch. */
  readonly version: number;
  readonly epoch: number;
  /** `ReplicaKnowledge.canServeCatalog` at the time of `version`. */
  readonly canServe: boolean;
  /** `ReplicaKnowledge.canDenyFromCatalog` at the time of `version`. */
  readonly canDeny: boolean;
  /** Builds a new list on each call. */
  services(): ServiceView[];
  find(key: ServiceKey): ServiceView | undefined;
  /**
   * Returns the services whose endpoints changed after `version`, including removed services; `undefined` if `version`
   * is too old.
   */
  changedSince(version: number): ServiceView[] | undefined;
}

/**
 * The protocol-independent API of the registry. All methods fail with a MeshError, which is PERMISSION_DENIED for an
 * unauthorised caller.
 */
export interface RegistryService {
  readonly replicaId: string;
  readonly knowledge: ReplicaKnowledge;
  readonly maintenance: MaintenanceService;
  /** @param read decodes the registration; if it throws, the registration is counted as rejected */
  register(caller: Principal, read: () => RegisterInput): InstanceRecord;
  /** Resolves when a registration is on disk, unless the disk fails or is slow; `undefined` without a disk. */
  trySave(record: InstanceRecord): Promise<void> | undefined;
  /** Returns the reasons why clients will be unable to reach an instance that `caller` has just registered. */
  warningsFor(caller: Principal, record: InstanceRecord): RegistrationWarning[];
  /** See `ServedLists.reading`. A reader that may not see the target does not count. */
  reading(reader: ListReader, target: string): () => void;
  isPassive(reader: ListReader): boolean;
  placeOf(caller: Principal): ReaderPlace;
  /** Checks a permission, for protocols that act on a registration without calling the other methods. */
  checkRight(caller: Principal, verb: PermissionVerb, target: ServiceKey | LeaseKey): void;
  /** Rejects a caller that has no permissions at all. */
  checkCaller(caller: Principal): void;
  /**
   * Checks that the caller may register an address, for protocols that use a local session.
   * @param probed the hosts that the instance's health checks connect to
   */
  checkAddress(
    caller: Principal,
    service: ServiceKey,
    address: Address,
    probed: readonly string[],
  ): void;
  /**
   * Finds any instance of a service, or the instance with `id`, for name mapping. Checks no permission, so the result
   * must not be sent to clients.
   */
  holderOf(service: ServiceKey, id?: InstanceId): InstanceRecord | undefined;
  /** Renews leases. Returns synchronously if this replica owns all of them. */
  renew(caller: Principal, leases: readonly LeaseKey[]): LeaseResult[] | Promise<LeaseResult[]>;
  /** Resolves after the removal is journaled. @returns the id of the removed registration */
  deregister(caller: Principal, lease: LeaseKey): Promise<string>;
  /**
   * Deregisters the instance that `find` returns, as soon as a currently unreachable replica delivers its state. An
   * instance that registered after this call is kept.
   */
  deregisterOnArrival(caller: Principal, key: string, find: () => InstanceRecord | undefined): void;
  /** An operator's deregistration, which the client cannot undo. */
  evict(caller: Principal, lease: LeaseKey): Promise<string>;
  /**
   * Waits until no agent needs the instance.
   * @param deadlineMs 0..600,000; 30,000 when left out
   */
  drain(
    caller: Principal,
    lease: LeaseKey,
    deadlineMs: number | undefined,
    signal: AbortSignal,
  ): Promise<DrainResult>;
  /** Without a registration id, also ends the instance's own maintenance. @returns the revision number of this operator decision */
  undrain(caller: Principal, lease: LeaseKey): Promise<number>;
  attach(caller: Principal, clientId: string, sink: AttachSink): AttachSession;
  /** @param namespace `""` for all namespaces */
  listServices(caller: Principal, namespace: string, page: PageRequest): Page<RegisteredService>;
  /** Lists the instances that have all the given metadata. */
  listInstances(
    caller: Principal,
    service: ServiceKey,
    metadata: Metadata,
    page: PageRequest,
  ): Page<InstanceRecord>;
  /** Returns `undefined` if this replica does not know the registration. */
  find(caller: Principal, lease: LeaseKey): InstanceRecord | undefined;
  resolve(caller: Principal, service: ServiceKey): ServiceState;
  /** Like `resolve`, but also finds imports. Only for diagnostics, because most clients cannot call an import. */
  resolveCallable(caller: Principal, service: ServiceKey): ServiceState;
  /** Returns a catalog that includes every change acknowledged before this call. */
  catalog(caller: Principal, namespace: string): ServiceCatalog;
  /**
   * Long-polls the catalog: resolves once its version differs from `version`, or when `signal` aborts.
   * @param namespace `""` for all
   * @param version the version of the last response; -1 for the first request
   */
  catalogSince(
    caller: Principal,
    namespace: string,
    version: number,
    signal: AbortSignal,
  ): Promise<ServiceCatalog>;
  /**
   * Long-polls a service: resolves once its version differs from `version`, or when `signal` aborts.
   * @param version `newestVersion` of the last response; with -1, the response includes all earlier registrations
   */
  changedSince(
    caller: Principal,
    service: ServiceKey,
    version: number,
    signal: AbortSignal,
  ): Promise<ServiceState>;
  /** Whether the registration is visible to the clients of all replicas. */
  isAnnounced(record: InstanceRecord): boolean;
  isInMaintenance(record: InstanceRecord): boolean;
  /** Milliseconds until the lease ends; negative while expiry is frozen. */
  leaseRemainingMs(record: InstanceRecord): number;
  /** Returns the weight that clients receive for an endpoint. The caller must already be authorised to see the endpoint. */
  weightOf(service: ServiceKey, endpoint: Endpoint): ExplainedWeight;
  /** Describes for operators how the service's weights adapt to load; `""` if automatic weights are off. */
  describeWeights(service: ServiceKey): string;
}

/** The part of the server status that is cheap to read. `nowMs` and `sinceMs` are monotonic times. */
export interface ServerStatus extends Omit<StatusSummary, keyof ServerResources> {
  readonly nowMs: number;
  readonly frozen: readonly (StatusSummary["frozen"][number] & FrozenScope)[];
}

export interface ServerResources
  extends Pick<StatusSummary, "wallMs" | "isDraining" | "usage" | "listeners"> {
  readonly stateDirectory: StateDirectoryState;
  readonly process: ServerProcessState;
  readonly policyStore: PolicyStoreState;
}

export interface ClusterStatus extends ClusterSummary {
  readonly members: readonly ReplicatedMember[];
  readonly bus: BusSummary & Pick<BusState, "sinceMs" | "listenerErrorCount">;
}

/** A replica's API for operators. Methods throw PERMISSION_DENIED for an unauthorised caller. */
export interface AdminService {
  readonly replicaId: string;
  agents(caller: Principal, page: PageRequest): Page<AgentView>;
  status(caller: Principal): ServerStatus;
  /** Queries the operating system, so it is meant for diagnostics and not for the request path. */
  resources(caller: Principal): ServerResources;
  /** Returns `undefined` for a standalone replica. */
  cluster(caller: Principal): ClusterStatus | undefined;
  /** Returns the latest events, newest first. */
  events(caller: Principal, count: number): readonly MeshEvent[];
  /** Returns findings or alarms without the changes of resources that the caller may not read. */
  redacted<Problem extends { readonly what: string }>(
    caller: Principal,
    problems: readonly Problem[],
  ): Problem[];
}
