import type { AlarmReport } from "../api/alarms.ts";
import type { ServiceCallers } from "../api/callers.ts";
import type { ClusterSummary } from "../api/cluster.ts";
import type { CaFacts } from "../core/identity/trust.ts";
import type { CertificateState } from "../core/model/gateway-report.ts";
import type { BrokenConnections } from "../core/telemetry/recent-connections.ts";
import type { BadRequests } from "../core/telemetry/service-traffic-stats.ts";
import type { CertificateFacts } from "../ports/check-probe.ts";
import type {
  AgentSummary,
  InstanceListing,
  ServerState,
  ServiceSummary,
} from "../ports/control-plane-api.ts";

/**
 * What the rules judge. A replica reads it from its memory, `weir check` through the API. What could not be read, or
 * an older server does not report, is `undefined`, so that rules can tell "healthy" from "unknown".
 */
export interface MeshFacts {
  /** The version of the program that judges. */
  readonly cliVersion: string;
  /** Its wall clock, milliseconds since 1970. */
  readonly wallMs: number;
  readonly target: Target;
  readonly server: ServerState | undefined;
  /** Has no members, or is `undefined`, when the server runs alone. */
  readonly cluster: ClusterSummary | undefined;
  /** NATS servers whose monitoring pages answered; only the command reads them. */
  readonly natsServers?: readonly NatsServerFacts[] | undefined;
  readonly agents: readonly AgentFacts[] | undefined;
  readonly services: readonly ServiceFacts[] | undefined;
  readonly alarms: AlarmReport | undefined;
  readonly callers: readonly ServiceCallers[] | undefined;
  /** Replicas that run on a copy of another one's key; `undefined` without a CA. */
  readonly clonedReplicaIds?: readonly string[] | undefined;
  readonly sharedHolders?: readonly string[] | undefined;
  /** This and the following are only known to a replica's alarms. */
  readonly ca?: CaFacts | undefined;
  readonly rollouts?: readonly RolloutFacts[];
  readonly gatewayCertificates?: readonly GatewayCertificateFacts[];
  /** Routes in which a rule takes requests from a guarded rule. */
  readonly bypassedRoutes?: MeshFacts["failingRoutes"];
  readonly failingRoutes?: readonly {
    readonly name: string;
    readonly problems: readonly string[];
  }[];
  /** Services that only a Route defines, by the names that commands take. */
  readonly routedOnly?: readonly (Pick<ServiceMeasures, "refused"> & { readonly name: string })[];
  /** The calls of the last two minutes to names that no service has, each with one of its callers or `""`. */
  readonly unknownServices?: readonly {
    readonly name: string;
    readonly count: number;
    readonly source: string;
  }[];
  /** Their streams broke, and no replica has heard of them since. */
  readonly lostAgents?: readonly Pick<AgentFacts, "id" | "peer" | "lagMs">[];
}

/** The replica whose facts these are. */
export interface Target {
  /** `host:port`. */
  readonly address: string;
  /** Flags for commands to reach it, with a leading space; empty for the default address. */
  readonly flags: string;
  readonly certificate: Pick<CertificateFacts, "subject" | "names" | "validUntilMs"> | undefined;
}

export type AgentFacts = Omit<AgentSummary, "replicaId">;

export type InstanceFacts = Omit<
  InstanceListing,
  "sessionId" | "operatorRevision" | "isUnannounced" | "registeredAtMs"
>;

export interface ServiceFacts extends ServiceSummary {
  /** `undefined` when there were too many services to list each. */
  readonly instances: readonly InstanceFacts[] | undefined;
  /** Overrides `policy`, which is what the instances ask for. */
  readonly operatorPolicy?: string | undefined;
  /** Only known to a replica's alarms. */
  readonly measured?: ServiceMeasures | undefined;
}

export interface ServiceMeasures {
  /** Neither unhealthy nor silent. While expiry is frozen, silence says little, and silent ones count. */
  readonly usableCount: number;
  /** An operator drains one of its instances. */
  readonly isMuted: boolean;
  /** Server errors and missing responses of the last two minutes; `undefined` while there are none any more. */
  readonly failed?: BadRequests | undefined;
  readonly refused?: BadRequests | undefined;
  readonly abandoned?: BadRequests | undefined;
  readonly brokenConnections?: BrokenConnections | undefined;
  /** Successes of the last 10 to 20 seconds. */
  readonly perSecond: number;
  readonly p99Ms: number | undefined;
}

/** The last rollout of a service. */
export interface RolloutFacts {
  /** The service, as commands take it. */
  readonly name: string;
  readonly to: string;
  readonly state: string;
  readonly detail: string;
  readonly isStalled: boolean;
  readonly changedAtMs: number;
}

export interface GatewayCertificateFacts extends CertificateState {
  /** Its identity, or else its first Route: `NAMESPACE/NAME`. */
  readonly gateway: string;
}

export interface NatsServerFacts {
  /** `host:port` of its monitoring pages. */
  readonly address: string;
  readonly version: string;
  readonly hasJetStream: boolean;
  readonly syncsAlways: boolean;
  /** `undefined` when the server does not report it. */
  readonly syncIntervalMs: number | undefined;
  /** The used share of JetStream's file storage, from 0 to 1. */
  readonly storageShare: number;
}
