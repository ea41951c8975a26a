import type { CaFacts } from "../../../../core/identity/trust.ts";

/** What the rules judge, as one replica knows it. */
export interface AlarmFacts {
  readonly replicaId: string;
  readonly wallMs: number;
  /** While false, instances that are not listed may exist. */
  readonly isSettled: boolean;
  readonly services: readonly ServiceFacts[];
  /** Default: none. */
  readonly rollouts?: readonly RolloutFacts[];
  /** The other replicas. */
  readonly members: readonly MemberFacts[];
  readonly agents: readonly AgentFacts[];
  readonly frozen: readonly { readonly scope: string; readonly reason: string }[];
  readonly degraded: readonly string[];
  /** The connection to NATS; `undefined` for a server that runs alone. */
  readonly nats: NatsFacts | undefined;
  /** Why policies cannot be changed; `""` while they can. */
  readonly policyProblem: string;
  /** In milliseconds since 1970; `undefined` without TLS. */
  readonly certificateExpiresAtMs: number | undefined;
  /** `undefined` in a cluster that was never initialised. */
  readonly ca?: CaFacts | undefined;
}

export interface ServiceFacts {
  /** As commands take it: `orders`, `shop/cart`. */
  readonly name: string;
  readonly instanceCount: number;
  /** Neither unhealthy nor silent. While expiry is frozen, silence says little, and silent ones count. */
  readonly usableCount: number;
  /** An operator drains one of its instances. */
  readonly isDraining: boolean;
  /** Requests of the last two minutes; 0 while none fails any more. */
  readonly ended: number;
  readonly failed: number;
  /** Requests of the last 10 to 20 seconds. */
  readonly perSecond: number;
  readonly p99Ms: number | undefined;
}

/** The last rollout of a service. */
export interface RolloutFacts {
  /** As in `ServiceFacts`. */
  readonly name: string;
  readonly to: string;
  readonly state: string;
  readonly detail: string;
  readonly isStalled: boolean;
  readonly changedAtMs: number;
}

export interface MemberFacts {
  readonly id: string;
  readonly isDead: boolean;
  readonly address: string;
  readonly silentMs: number;
  /** Its wall clock minus that of this replica. */
  readonly clockOffsetMs: number;
}

export interface NatsFacts {
  readonly isConnected: boolean;
  /** Without secrets. */
  readonly server: string;
  /** Its last problem; `""` without one. */
  readonly problem: string;
  /** What it forbids, such as `publish weir.prod.v1.0.delta.a`. */
  readonly denied: readonly string[];
}

/** An agent that does not know what it should. */
export interface AgentFacts {
  readonly id: string;
  readonly peer: string;
  /** `lost`: its stream broke, and no replica has heard of it since. */
  readonly state: "lost" | "behind" | "rejects";
  readonly forMs: number;
  readonly rejection: string;
}
