import type { Diagnosis } from "../../../api/finding.ts";
import type { CertificateFacts, PortProbeResult } from "../../../diagnosis/check-probe.ts";
import type { CheckedReplica, MeshFacts } from "../../../diagnosis/facts.ts";
import type { DiagnosisRule } from "../../../diagnosis/rule.ts";
import type { CertificateValidity } from "../../../shared/core/certificate-validity.ts";
import type { MeshErrorCode } from "../../../shared/core/mesh-error.ts";
import type { KubernetesRight } from "../../kubernetes/core/needed-rights.ts";

export type CheckRule = DiagnosisRule<CheckFacts>;

export interface CheckFacts extends MeshFacts {
  readonly target: ConnectionFacts;
  /** `undefined` if the replica has not made one. */
  readonly diagnosis?: Diagnosis | undefined;
  readonly clock: ClockFacts | undefined;
  readonly adminPort: AdminPortFacts | undefined;
  readonly agent: LocalAgentFacts | undefined;
  /** The admin addresses of other agents on this machine, which are not checked. Empty with `--agent`. */
  readonly otherAgents?: readonly string[];
  /** Default ports on this machine that another program uses. Only ports where Weir does not respond are probed. */
  readonly takenPorts: readonly PortConflict[] | undefined;
  /** Present only with `--kubernetes`. */
  readonly kubernetes?: KubernetesFacts | undefined;
}

export interface KubernetesFacts {
  readonly server: string;
  /** The first Kubernetes API error, which left `accounts` or `podsWithoutAgent` undefined. */
  readonly failure: string | undefined;
  readonly accounts: readonly KubernetesAccountFacts[] | undefined;
  /** Pods that lack an agent despite an agent label or a service annotation. `key` is `NAMESPACE/NAME`. */
  readonly podsWithoutAgent:
    | readonly { readonly key: string; readonly isLabelled: boolean }[]
    | undefined;
}

/** The service account of a controller or a replica. */
export interface KubernetesAccountFacts {
  readonly namespace: string;
  readonly name: string;
  /** The `weir` subcommand that the pod runs: `kubernetes` or `server`. */
  readonly command: string;
  readonly missing: readonly KubernetesRight[];
}

export interface ConnectionFacts extends CheckedReplica {
  readonly usesTls: boolean;
  readonly hasToken: boolean;
  /** Whether the command failed to load its own identity; `failure` then holds that error. */
  readonly isIdentityUnusable?: boolean;
  readonly failure:
    | {
        readonly code: MeshErrorCode;
        readonly message: string;
        /** Whether the server rejected the client's certificate, or required one. */
        readonly isClientRejected?: boolean;
      }
    | undefined;
  /** The result of probing the port; set only after a failure. */
  readonly port: PortProbeResult | undefined;
  /** The body of `/version` at this address when it is an HTTP port, else empty. */
  readonly httpVersionPage: string;
  readonly certificate: CertificateFacts | undefined;
}

export interface ClockFacts {
  /** The server's wall time minus the local wall time. */
  readonly offsetMs: number;
  /** Half the round trip, which limits the precision of the offset. */
  readonly uncertaintyMs: number;
}

export interface AdminPortFacts {
  readonly address: string;
  readonly port: PortProbeResult;
  readonly isWeir: boolean;
}

export interface PortConflict {
  readonly port: number;
  /** The port's purpose in Weir, for example `the agent's admin port`. */
  readonly use: string;
  /** The flag that changes the port, for example `weir agent --admin`. */
  readonly flag: string;
  /** Whether the listener has shown that it is not Weir. One that has not responded may be an overloaded Weir. */
  readonly isForeign: boolean;
  readonly detail: string;
}

export interface LocalAgentFacts {
  readonly address: string;
  /** Whether the user named this agent. Only then is a missing agent an error. */
  readonly isAsked: boolean;
  readonly port: PortProbeResult;
  /** The data from the agent's admin pages; `undefined` if no agent responds. */
  readonly pages: AgentAdminFacts | undefined;
  /** Whether the admin port responded with 401, so that no pages could be read. */
  readonly asksForToken: boolean;
}

export interface AgentAdminFacts {
  readonly id: string;
  readonly version: string;
  readonly isReady: boolean;
  /** The reasons why the agent is not ready, separated by semicolons. */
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
  /** The agent's request port and the result of probing it; `undefined` if the port is unknown. */
  readonly listener: { readonly address: string; readonly port: PortProbeResult } | undefined;
  readonly certificates: readonly (CertificateValidity & { readonly file: string })[];
  readonly isOverloaded: boolean;
  /** The current and maximum number of open files; both are 0 when unknown. */
  readonly openFiles: { readonly count: number; readonly limit: number };
  readonly retries: readonly {
    readonly service: string;
    readonly made: number;
    readonly refused: number;
  }[];
}
