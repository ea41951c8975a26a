import type { Agent } from "../api/agents.ts";
import type { AlarmReport } from "../api/alarms.ts";
import type { ClusterSummary } from "../api/cluster.ts";
import type { StatusSummary } from "../api/server.ts";
import type { EndpointState } from "../core/model/endpoint.ts";
import type { Instance, Metadata, ServiceDefaults } from "../core/model/instance.ts";
import type { BackupServiceService } from "../gen/weir/v1/backup.ts";
import type { IdentityServiceService } from "../gen/weir/v1/identity.ts";
import type { ResourceServiceService } from "../gen/weir/v1/resource.ts";
import type { RightsServiceService } from "../gen/weir/v1/rights.ts";
import type { RolloutServiceService, RouteServiceService } from "../gen/weir/v1/route.ts";
import type { LeaseName, Registration } from "./attach-source.ts";
import type { PolicyApi } from "./policy-api.ts";
import type { PolicyStoreState } from "./policy-store.ts";
import type { ServiceExplanation } from "./service-explanation.ts";
import type { TrafficApi } from "./traffic-rates.ts";
import type { UnaryApi } from "./unary-api.ts";
import type { ChangedWeight, WeightChange } from "./weight-service.ts";

/**
 * The control plane as seen by the command line. Every method rejects with a MeshError whose message
 * says what to do; `UNREACHABLE` when no connection is possible, `TIMEOUT` when no answer arrives.
 */
export interface ControlPlaneApi {
  /** All pages. @param namespace empty for every namespace. */
  listServices(namespace: string): Promise<ServiceSummary[]>;
  /** All pages; only instances whose metadata contains all of these pairs. */
  listInstances(namespace: string, service: string, metadata: Metadata): Promise<InstanceListing[]>;
  /**
   * What an agent with default settings and no traffic yet would do.
   * @param key what a hashing policy identifies a client by; any client when left out
   */
  explain(namespace: string, service: string, key?: string): Promise<ServiceExplanation>;
  /** The server derives an empty `registrationId` from the content, so that repeating the call changes nothing. */
  register(registration: Registration): Promise<LeaseGrant>;
  renew(lease: LeaseName): Promise<RenewOutcome>;
  /** At most 1,000 leases. @returns their outcomes, in order. */
  renewAll(leases: readonly LeaseName[]): Promise<RenewOutcome[]>;
  /** @returns the id of the removed registration. */
  deregister(lease: LeaseName): Promise<string>;
  /** Resolves shortly after `deadlineMs` at the latest. */
  drain(lease: LeaseName, deadlineMs: number): Promise<DrainReport>;
  /** @returns the new operator revision. */
  undrain(lease: LeaseName): Promise<number>;
  /** @returns the id of the removed registration. */
  evict(lease: LeaseName): Promise<string>;
  setWeight(change: WeightChange): Promise<ChangedWeight>;
  /** All pages. */
  listAgents(): Promise<AgentSummary[]>;
  status(): Promise<ServerState>;
  listAlarms(): Promise<AlarmReport>;
  listMembers(): Promise<ClusterSummary>;
  /** Operators' policies for services. */
  readonly policies: PolicyApi;
  readonly resources: UnaryApi<ResourceServiceService>;
  readonly identity: UnaryApi<typeof IdentityServiceService>;
  readonly rights: UnaryApi<RightsServiceService>;
  readonly routes: UnaryApi<RouteServiceService>;
  readonly rollouts: UnaryApi<RolloutServiceService>;
  readonly backups: UnaryApi<BackupServiceService>;
  /** What clients see of services. */
  readonly traffic: TrafficApi;
  /** Closes the connection; pending calls reject. */
  close(): void;
}

export interface LeaseGrant {
  readonly registrationId: string;
  readonly generation: number;
  /** Opaque. */
  readonly leaseToken: Uint8Array;
  readonly leaseMs: number;
  readonly renewIntervalMs: number;
}

export type RenewOutcome = "renewed" | "not-found" | "superseded";

export interface ServiceSummary {
  readonly namespace: string;
  readonly name: string;
  /** From the defaults that its instances registered. */
  readonly protocol: string;
  /** Of the default ports of its instances, the most frequent first. Empty without instances, and from an older server. */
  readonly portProtocols?: readonly string[];
  /** Empty when no instance sets one. */
  readonly policy: string;
  readonly instanceCount: number;
  readonly healthyCount: number;
  readonly hasConflictingDefaults: boolean;
}

export interface InstanceListing {
  readonly instance: Instance;
  readonly state: EndpointState;
  readonly effectiveWeight: number;
  readonly isDraining: boolean;
  /** Negative while expiry is frozen. */
  readonly leaseRemainingMs: number;
  /** The other replicas have not confirmed it yet, so their clients may not know it. */
  readonly isUnannounced?: boolean;
  /** Empty when no Attach session renews it. */
  readonly sessionId: string;
  /** Milliseconds since 1970; 0 when unknown. */
  readonly registeredAtMs: number;
  /** Service defaults that it registered; `undefined` when there are none, or the server is too old to report them. */
  readonly defaults: ServiceDefaults | undefined;
}

export type PendingReason =
  | "not-acknowledged"
  | "in-flight"
  | "disconnected"
  | "not-settled"
  | "last-endpoint"
  | "replica-unreachable"
  | "assumed-idle"
  | "unknown";

export interface PendingDrain {
  readonly agentId: string;
  readonly reason: PendingReason;
  readonly detail: string;
}

export interface DrainReport {
  readonly outcome: "safe" | "deadline";
  readonly pending: readonly PendingDrain[];
  readonly waitedMs: number;
  readonly agentCount: number;
}

export interface AgentSummary extends Agent {
  /** The replica that it is connected to; empty when the server is too old to report it. */
  readonly replicaId: string;
}

export interface ServerState extends StatusSummary {
  readonly policyStore: PolicyStoreState | undefined;
}
