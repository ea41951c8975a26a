import type { MeshErrorCode } from "../../../core/model/mesh-error.ts";
import type { MeshFacts, Target } from "../../../diagnosis/facts.ts";
import type { Rule } from "../../../diagnosis/rule.ts";
import type { CertificateFacts, PortAnswer } from "../../../ports/check-probe.ts";
import type { KubernetesRight } from "../../kubernetes/core/needed-rights.ts";

export type CheckRule = Rule<CheckFacts>;

/** The mesh as the API reports it, and what only the command's machine can see. */
export interface CheckFacts extends MeshFacts {
  readonly target: TargetFacts;
  readonly clock: ClockFacts | undefined;
  readonly adminPort: AdminPortFacts | undefined;
  readonly agent: LocalAgentFacts | undefined;
  /** The admin ports of the other agents on this machine, which are not examined; none with `--agent`. */
  readonly otherAgents?: readonly string[];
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
export interface TargetFacts extends Target {
  readonly usesTls: boolean;
  readonly hasToken: boolean;
  /** The command's own identity could not be loaded, which is then the failure. */
  readonly isIdentityUnusable?: boolean;
  readonly failure:
    | {
        readonly code: MeshErrorCode;
        readonly message: string;
        /** Whether the server rejected the client's certificate, or required one. */
        readonly isClientRejected?: boolean;
      }
    | undefined;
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

export interface AdminPortFacts {
  readonly address: string;
  readonly port: PortAnswer;
  readonly isWeir: boolean;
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
  /** Of its ports. */
  readonly certificates: readonly { readonly file: string; readonly expiresAtMs: number }[];
  readonly isOverloaded: boolean;
  /** Both are 0 when unknown. */
  readonly openFiles: { readonly count: number; readonly limit: number };
  readonly retries: readonly {
    readonly service: string;
    readonly made: number;
    readonly refused: number;
  }[];
}
