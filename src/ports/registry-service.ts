import type { Agent } from "../api/agents.ts";
import type { BusSummary, ClusterSummary } from "../api/cluster.ts";
import type { ProcessState, StateDirectoryState, StatusSummary } from "../api/server.ts";
import type { ServiceView } from "../core/discovery/service-view.ts";
import type { PendingAgent } from "../core/drains/drain-barrier.ts";
import type { Endpoint } from "../core/model/endpoint.ts";
import type { Address, Health, Metadata } from "../core/model/instance.ts";
import type { MeshError } from "../core/model/mesh-error.ts";
import type { InstanceId, ServiceKey } from "../core/model/names.ts";
import type { RegistrationWarning } from "../core/model/registration-warning.ts";
import type { ExplainedWeight } from "../core/model/weight-source.ts";
import type { RegisterInput } from "../core/registry/admission.ts";
import type { InstanceRecord, RegisteredService } from "../core/registry/record.ts";
import type { LeaseKey, LeaseResult } from "../core/registry/registry.ts";
import type { FrozenScope } from "../core/registry/self-preservation.ts";
import type { Principal, Verb } from "./authorizer.ts";
import type { BusState } from "./bus.ts";
import type { ReplicatedMember } from "./cluster-view.ts";
import type { MeshEvent } from "./mesh-event.ts";
import type { PolicyStoreState } from "./policy-store.ts";

/** How a drain ended. */
export interface DrainResult {
  readonly outcome: "safe" | "deadline";
  readonly pending: readonly PendingAgent[];
  readonly waitedMs: number;
  readonly agentCount: number;
}

export type NoticeKind = "superseded" | "reattach" | "evicted";

/** The server's end of an Attach session. */
export interface AttachSink {
  notice(lease: LeaseKey, kind: NoticeKind, detail: string): void;
  /** Asks the client to go elsewhere. @param moveTo the id of the replica to try first; `""` for any */
  drain(retryAfterMs: number, moveTo: string): void;
  end(): void;
  /** Its caller has lost a right that the session uses. Default: `end`. */
  revoke?(): void;
  /** Its client lives in this process, and cannot move to another replica. */
  readonly isLocal?: boolean;
}

/** How a registration ended; `not-found` and `superseded` say that it was over already. */
export type EndResult = "removed" | "not-found" | "superseded";

/**
 * One Attach session of a caller. Each message needs the same rights as the corresponding single call.
 * Every message counts as a sign of life.
 */
export interface AttachSession {
  readonly id: string;
  /** Whether the clients of all replicas can learn what it has registered. */
  readonly isShared: boolean;
  /**
   * Registers a batch, and tells agents of it.
   * @param read makes one of it ready; what it throws refuses that one only
   * @returns what became of each
   * @throws MeshError INVALID_ARGUMENT when there are too many
   */
  register<Item>(
    batch: readonly Item[],
    read: (item: Item, index: number) => RegisterInput,
  ): (InstanceRecord | MeshError)[];
  beat(): void;
  setHealth(reports: readonly HealthReport[]): void;
  deregister(leases: readonly LeaseKey[]): Promise<EndResult[]>;
  closed(): void;
}

/** What a client's own probe found. */
export interface HealthReport {
  readonly lease: LeaseKey;
  readonly health: Health;
}

export interface Page<T> {
  readonly items: readonly T[];
  readonly nextPageToken: string;
}

export interface PageRequest {
  /** 1..1000. */
  readonly size: number;
  /** From the page before; empty for the first. */
  readonly token: string;
}

/** A service as agents are told of it. */
export interface ServiceState {
  readonly view: ServiceView;
  /** `view`'s versions compare within one epoch. */
  readonly epoch: number;
  /** Whether what is not listed does not exist. */
  readonly isComplete: boolean;
}

/** All services of a namespace, for protocols whose clients ask for everything at once. */
export interface Catalog {
  /** A change of any service raises it. Versions compare within one epoch. */
  readonly version: number;
  readonly epoch: number;
  /** False after a start until the replica has settled, or has the former instances from its disk or from a settled peer. */
  readonly isWhole: boolean;
  /** What has registered at other replicas since may be missing. */
  readonly isCutOff: boolean;
  /** Lists them anew at each call. */
  services(): ServiceView[];
  find(key: ServiceKey): ServiceView | undefined;
  /** The services whose endpoints changed after a version, also those that ended; `undefined` when it is too long ago. */
  changedSince(version: number): ServiceView[] | undefined;
}

/**
 * The registry, as every protocol reaches it: each request names its caller, and is refused with PERMISSION_DENIED
 * when the caller has no right to it. All methods throw or reject with a MeshError.
 */
export interface RegistryService {
  readonly replicaId: string;
  /** Whether a service that is not found does not exist. */
  readonly isComplete: boolean;
  /** Whether other replicas cannot learn of the changes that are made here. */
  readonly isCutOff: boolean;
  /** It has not had the instances of the other replicas since its start, so every list is likely to be short. */
  readonly awaitsPeers: boolean;
  /** Since its start, it has had the instances of a settled peer, or those on its disk if it runs alone. */
  readonly isRestored: boolean;
  /** @param read makes the registration ready; what it throws counts as a refusal, too */
  register(caller: Principal, read: () => RegisterInput): InstanceRecord;
  /** Why callers will not reach an instance that `caller` has just registered. */
  warningsFor(caller: Principal, record: InstanceRecord): RegistrationWarning[];
  /** For a protocol that acts on a registration without another of these methods. */
  checkRight(caller: Principal, verb: Verb, target: ServiceKey | LeaseKey): void;
  /** Refuses a caller that has no right at all. */
  checkCaller(caller: Principal): void;
  /** For a protocol that registers through a local session. @param probed the hosts that its checks connect to */
  checkAddress(
    caller: Principal,
    service: ServiceKey,
    address: Address,
    probed: readonly string[],
  ): void;
  /** One instance of a service, or the one with an id, to map a name. Needs no right, so it is not for responses. */
  holderOf(service: ServiceKey, id?: InstanceId): InstanceRecord | undefined;
  /** At once when this replica keeps all of them. */
  renew(caller: Principal, leases: readonly LeaseKey[]): LeaseResult[] | Promise<LeaseResult[]>;
  /** Journaled before it resolves. @returns whose registration was removed */
  deregister(caller: Principal, lease: LeaseKey): Promise<string>;
  /** Deregisters what `find` returns once a replica that is not heard now has sent it, if it registered before this call. */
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
  /** @returns the operator revision */
  undrain(caller: Principal, lease: LeaseKey): Promise<number>;
  attach(caller: Principal, clientId: string, sink: AttachSink): AttachSession;
  /** Of one namespace, or of all with `""`. */
  listServices(caller: Principal, namespace: string, page: PageRequest): Page<RegisteredService>;
  /** With all of these metadata. */
  listInstances(
    caller: Principal,
    service: ServiceKey,
    metadata: Metadata,
    page: PageRequest,
  ): Page<InstanceRecord>;
  /** `undefined` for one that this replica does not know. */
  find(caller: Principal, lease: LeaseKey): InstanceRecord | undefined;
  resolve(caller: Principal, service: ServiceKey): ServiceState;
  /** With every change that was answered before. */
  catalog(caller: Principal, namespace: string): Catalog;
  /**
   * The same when its version is another one than the caller knows: at once, when it changes, or when `signal` aborts.
   * @param namespace `""` for all
   * @param version of the last answer; -1 for nothing
   */
  catalogSince(
    caller: Principal,
    namespace: string,
    version: number,
    signal: AbortSignal,
  ): Promise<Catalog>;
  /**
   * The service when it has another version than the caller knows: at once, when it changes, or when `signal` aborts.
   * @param version `newestVersion` of the last answer; -1 for nothing: then all is in it that was registered before
   */
  changedSince(
    caller: Principal,
    service: ServiceKey,
    version: number,
    signal: AbortSignal,
  ): Promise<ServiceState>;
  /** Whether the clients of all replicas can learn of its process. */
  isAnnounced(record: InstanceRecord): boolean;
  /** Milliseconds until the lease ends; negative while expiry is frozen. */
  leaseRemainingMs(record: InstanceRecord): number;
  /** The weight that clients get for an endpoint that the caller may see. */
  weightOf(service: ServiceKey, endpoint: Endpoint): ExplainedWeight;
  /** How the weights of such a service follow load, for people; `""` when they are not meant to. */
  describeWeights(service: ServiceKey): string;
}

export type AgentState = Exclude<Agent["state"], "unknown">;

/** An agent as its replica sees it. */
export interface AgentView extends Agent {
  /** What it announced; left out for clients that speak xDS. */
  readonly capabilities?: readonly string[];
  /** Its SPIFFE ID; left out without one. */
  readonly identity?: string;
  /** Where its metrics can be read from here, `host:port`; left out when they cannot. */
  readonly metricsAddress?: string | undefined;
  /** The same for its port with mutual TLS. */
  readonly meshMetricsAddress?: string | undefined;
}

/** The part of the status that is cheap to read. `nowMs` and `sinceMs` are monotonic. */
export interface ServerStatus extends Omit<StatusSummary, keyof ServerResources> {
  readonly nowMs: number;
  readonly frozen: readonly (StatusSummary["frozen"][number] & FrozenScope)[];
}

/** What the server runs on, and how much of it is left. */
export interface ServerResources
  extends Pick<StatusSummary, "wallMs" | "isDraining" | "usage" | "listeners"> {
  readonly stateDirectory: StateDirectoryState;
  readonly process: ProcessState;
  readonly policyStore: PolicyStoreState;
}

/** The cluster as this replica sees it now. */
export interface ClusterStatus extends ClusterSummary {
  readonly members: readonly ReplicatedMember[];
  readonly bus: BusSummary & Pick<BusState, "sinceMs" | "listenerErrorCount">;
}

/** What operators ask of a replica. Throws PERMISSION_DENIED when the caller has no right to it. */
export interface AdminService {
  readonly replicaId: string;
  agents(caller: Principal, page: PageRequest): Page<AgentView>;
  status(caller: Principal): ServerStatus;
  /** Asks the operating system: for people, not for requests. */
  resources(caller: Principal): ServerResources;
  /** `undefined` when this replica is alone. */
  cluster(caller: Principal): ClusterStatus | undefined;
  /** The newest first. */
  events(caller: Principal, count: number): readonly MeshEvent[];
}
