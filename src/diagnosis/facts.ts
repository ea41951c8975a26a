import type { AlarmReport } from "../api/alarms.ts";
import type { ServiceCallers } from "../api/callers.ts";
import type {
  AgentSummary,
  InstanceListing,
  ServerStatusResponse,
  ServiceSummary,
} from "../api/control-plane-api.ts";
import type { ExternalServiceSummary } from "../discovery/core/external-view.ts";
import type { Maintenance } from "../gen/weir/v1/maintenance.ts";
import type { RegionView } from "../gen/weir/v1/region.ts";
import type { CallerDifference } from "../gen/weir/v1/route.ts";
import type { ClusterSummary } from "../replication/cluster-status.ts";
import type { CertificateState } from "../shared/core/gateway-report.ts";
import type { ReportedStatus } from "../shared/core/status-report.ts";
import type { CaExpiryStatus, SecurityMode } from "../shared/core/trust.ts";
import type { TrafficIncidents } from "../telemetry/core/health/service-health.ts";
import type { CertificateFacts } from "./check-probe.ts";
import type { MeshCauses } from "./incidents/causes.ts";

/**
 * The input of the diagnosis rules. A replica reads it from memory, and `weir check` adds what only it can see. Facts
 * that are unavailable are `undefined`, so that rules can distinguish "healthy" from "unknown".
 */
export interface MeshFacts {
  /** The version of the program that evaluates the rules. */
  readonly cliVersion: string;
  /** The evaluating program's wall clock, in Unix milliseconds. */
  readonly wallMs: number;
  readonly target: CheckedReplica;
  readonly server: ServerStatusResponse | undefined;
  /** The cluster's state. For a standalone server, it has no members or is `undefined`. */
  readonly cluster: ClusterSummary | undefined;
  /** NATS servers whose monitoring endpoints responded. Only `weir check` queries them. */
  readonly natsServers?: readonly NatsServerFacts[] | undefined;
  readonly agents: readonly AgentFacts[] | undefined;
  readonly services: readonly ServiceFacts[] | undefined;
  /** `services` includes an external service only if it also has instances. */
  readonly externalServices?: readonly ExternalServiceSummary[] | undefined;
  readonly alarms: AlarmReport | undefined;
  readonly callers: readonly ServiceCallers[] | undefined;
  readonly callerSupport?: CallerSupportFacts | undefined;
  /** The problems that agents report. */
  readonly reported?: ReportedStatus | undefined;
  readonly regions?: readonly RegionView[] | undefined;
  readonly maintenance?: readonly Maintenance[] | undefined;
  /** `undefined` without a CA. A service's Access resource can override the mode. */
  readonly meshMode?: SecurityMode | undefined;
  /** Replicas that use a copy of another replica's key; `undefined` without a CA. */
  readonly clonedReplicaIds?: readonly string[] | undefined;
  readonly sharedHolders?: readonly string[] | undefined;
  /** This field and the following fields are available only to a replica. */
  readonly causes?: MeshCauses | undefined;
  readonly ca?: CaExpiryStatus | undefined;
  readonly rollouts?: readonly RolloutFacts[];
  readonly gatewayCertificates?: readonly GatewayCertificateFacts[];
  /** Routes in which requests can bypass a rule that restricts access, because another rule captures them. */
  readonly bypassedRoutes?: MeshFacts["failingRoutes"];
  readonly failingRoutes?: readonly {
    readonly name: string;
    readonly problems: readonly string[];
  }[];
  /** Services that only a Route or an ExternalService defines, named as on the command line. */
  readonly routedOnly?: readonly (Pick<ServiceMeasurements, "incidents"> & {
    readonly name: string;
    readonly isExternal?: boolean;
  })[];
  /** Ongoing calls to unregistered service names, each with one caller's name or `""`. */
  readonly unknownServices?: readonly {
    readonly name: string;
    readonly count: number;
    readonly source: string;
  }[];
  /** Agents whose stream broke and that have not reconnected to any replica. */
  readonly lostAgents?: readonly Pick<AgentFacts, "id" | "peer" | "lagMs">[];
}

/** The settings that connected callers do not honour. */
interface CallerSupportFacts {
  readonly differences: readonly CallerDifference[];
  /** Whether a replica that was asked gave no answer, or an incomplete one. */
  readonly isPartial: boolean;
}

export interface CheckedReplica {
  /** `host:port`. */
  readonly address: string;
  /** The CLI flags that address this replica, with a leading space; empty for the default address. */
  readonly flags: string;
  readonly certificate:
    | Pick<CertificateFacts, "subject" | "names" | "validFromMs" | "validUntilMs">
    | undefined;
}

export type AgentFacts = Omit<AgentSummary, "replicaId">;

export type InstanceFacts = Omit<
  InstanceListing,
  "sessionId" | "operatorRevision" | "isUnannounced" | "registeredAtMs"
>;

export interface ServiceFacts extends ServiceSummary {
  /** `undefined` if there were too many services to list the instances of each. */
  readonly instances: readonly InstanceFacts[] | undefined;
  /** The policy that an operator set. It overrides the `policy` that the instances registered. */
  readonly operatorPolicy?: string | undefined;
  /** Traffic measurements. */
  readonly measured?: ServiceMeasurements | undefined;
}

export interface ServiceMeasurements {
  /** The number of healthy instances that send heartbeats. While expiry is frozen, silent instances also count. */
  readonly usableCount: number;
  /** Whether an operator has recently put every instance into maintenance. */
  readonly isPlannedOutage: boolean;
  /** Whether the latest requests failed, and callers have not stopped calling. */
  readonly hasFailingCallers: boolean;
  readonly incidents: TrafficIncidents;
}

/** The last rollout of a service. */
export interface RolloutFacts {
  /** The service's name as written on the command line. */
  readonly name: string;
  readonly to: string;
  readonly state: string;
  readonly detail: string;
  readonly isStalled: boolean;
  readonly changedAtMs: number;
}

export interface GatewayCertificateFacts extends CertificateState {
  /** `NAMESPACE/NAME` of the gateway's identity, or of its first Route if it has no identity. */
  readonly gateway: string;
}

export interface NatsServerFacts {
  /** The `host:port` of the server's monitoring endpoint. */
  readonly address: string;
  readonly version: string;
  readonly hasJetStream: boolean;
  readonly syncsAlways: boolean;
  /** `undefined` when the server does not report it. */
  readonly syncIntervalMs: number | undefined;
  /** The used share of JetStream's file storage, from 0 to 1. */
  readonly storageShare: number;
}
