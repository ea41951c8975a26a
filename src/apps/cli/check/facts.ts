import type { AlarmReport } from "../../../api/alarms.ts";
import type { ServiceCallers } from "../../../api/callers.ts";
import type { ClusterSummary } from "../../../api/cluster.ts";
import type { MeshErrorCode } from "../../../core/model/mesh-error.ts";
import type { CertificateFacts, PortAnswer } from "../../../ports/check-probe.ts";
import type {
  AgentSummary,
  InstanceListing,
  ServerState,
  ServiceSummary,
} from "../../../ports/control-plane-api.ts";
import type { KubernetesRight } from "../../kubernetes/core/needed-rights.ts";

/**
 * Everything that `weir check` collects before the rules judge it. What could not be read is
 * `undefined`, so that rules can tell "healthy" from "unknown".
 */
export interface CheckFacts {
  /** The version of the program that runs the check. */
  readonly cliVersion: string;
  /** The wall clock of this machine at the time of the check, milliseconds since 1970. */
  readonly wallMs: number;
  readonly target: TargetFacts;
  readonly clock: ClockFacts | undefined;
  readonly server: ServerState | undefined;
  /** Has no members when the server runs alone; `undefined` also when the server is too old to report it. */
  readonly cluster: ClusterSummary | undefined;
  /** NATS servers whose monitoring pages answered. */
  readonly natsServers: readonly NatsServerFacts[] | undefined;
  readonly adminPort: AdminPortFacts | undefined;
  readonly agents: readonly AgentSummary[] | undefined;
  readonly services: readonly ServiceFacts[] | undefined;
  /** `undefined` also when the server is too old to report them. */
  readonly alarms: AlarmReport | undefined;
  /** Likewise. */
  readonly callers: readonly ServiceCallers[] | undefined;
  /** Replicas that run on a copy of another one's key; `undefined` without a CA. */
  readonly clonedReplicaIds?: readonly string[] | undefined;
  readonly sharedHolders?: readonly string[] | undefined;
  readonly agent: LocalAgentFacts | undefined;
  /** Default ports on this machine that another program uses; checked where Weir does not answer. */
  readonly takenPorts: readonly TakenPort[] | undefined;
  /** Only with `--kubernetes`. */
  readonly kubernetes?: KubernetesFacts | undefined;
}

export interface KubernetesFacts {
  /** The URL of the API server. */
  readonly server: string;
  /** Why one of the following is unknown. */
  readonly failure: string | undefined;
  readonly accounts: readonly KubernetesAccountFacts[] | undefined;
  /** `key` is `NAMESPACE/NAME`. A pod without the label has the annotation of a service. */
  readonly podsWithoutAgent:
    | readonly { readonly key: string; readonly isLabelled: boolean }[]
    | undefined;
}

/** The service account of a controller or a replica. */
export interface KubernetesAccountFacts {
  readonly namespace: string;
  readonly name: string;
  /** `kubernetes` or `server`. */
  readonly command: string;
  readonly missing: readonly KubernetesRight[];
}

/** The control plane that was asked, and the outcome. */
export interface TargetFacts {
  /** `host:port`. */
  readonly address: string;
  /** Flags for other commands to reach the same control plane, with a leading space; empty for the default one. */
  readonly flags: string;
  readonly usesTls: boolean;
  readonly hasToken: boolean;
  /** The command's own identity could not be loaded, which is then the failure. */
  readonly isIdentityUnusable?: boolean;
  readonly failure: { readonly code: MeshErrorCode; readonly message: string } | undefined;
  /** What answers on the port; checked only after a failure. */
  readonly port: PortAnswer | undefined;
  /** The body of `/version` at this address when it is an HTTP port, else empty. */
  readonly httpVersionPage: string;
  readonly certificate: CertificateFacts | undefined;
}

export interface ClockFacts {
  /** The server's wall clock minus ours. */
  readonly offsetMs: number;
  /** Half the round trip, which limits the precision of the offset. */
  readonly uncertaintyMs: number;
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

export interface AdminPortFacts {
  readonly address: string;
  readonly port: PortAnswer;
  readonly isWeir: boolean;
}

export interface ServiceFacts extends ServiceSummary {
  /** `undefined` when there were too many services to list each. */
  readonly instances: readonly InstanceListing[] | undefined;
  /** Overrides `policy`, which is what the instances ask for. */
  readonly operatorPolicy?: string | undefined;
}

export interface TakenPort {
  readonly port: number;
  /** What Weir uses it for, for example `the agent's admin port`. */
  readonly use: string;
  /** The flag that changes it, for example `weir agent --admin`. */
  readonly flag: string;
  readonly detail: string;
}

/** An agent, seen through its admin port. */
export interface LocalAgentFacts {
  readonly address: string;
  /** Whether the user named it: only then is a missing agent an error. */
  readonly isAsked: boolean;
  readonly port: PortAnswer;
  /** `undefined` when no agent answers there. */
  readonly pages: AgentPages | undefined;
  /** Its admin port answered 401, so nothing more is known. */
  readonly asksForToken: boolean;
}

export interface AgentPages {
  readonly id: string;
  readonly version: string;
  readonly isReady: boolean;
  /** What it waits for, separated by semicolons. */
  readonly whyNotReady: string;
  readonly controlPlane: {
    readonly isConnected: boolean;
    readonly address: string;
    readonly problem: string;
  };
  readonly services: readonly {
    readonly service: string;
    readonly origin: string;
    readonly ageMs: number | undefined;
    readonly unknownPolicy: string;
    readonly problem: string;
  }[];
  readonly instances: readonly {
    readonly key: string;
    readonly status: string;
    readonly health: string;
    readonly detail: string;
  }[];
  /** The port for requests of applications, and what answers there; `undefined` when the port is not known. */
  readonly listener: { readonly address: string; readonly port: PortAnswer } | undefined;
  readonly retries: readonly {
    readonly service: string;
    readonly made: number;
    readonly refused: number;
  }[];
}
