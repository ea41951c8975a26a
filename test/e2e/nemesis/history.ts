/** The recorded history of a nemesis run. Times are monotonic milliseconds since the run's start. */

export interface TimeSpan {
  readonly startMs: number;
  readonly endMs: number;
}

/** The mechanism by which an instance registers. */
export type RegistrationMechanism = "agent" | "consul-ttl" | "consul-http" | "eureka" | "nacos";

/** A fault. The span covers its injection, duration and repair. */
export interface FaultRecord extends TimeSpan {
  readonly name: string;
  /** The callers that the fault cuts off from most replicas. */
  readonly cutsOff?: readonly string[];
  /** The callers that the fault stops. */
  readonly stops?: readonly string[];
  /** The replicas that the fault restarts, which lose their in-memory state. */
  readonly restarts?: readonly string[];
  /** The replica that loses its disk. */
  readonly wipes?: string;
  /** Whether all replicas restart. An instance's registration then survives only on its owner's disk. */
  readonly isTotal?: boolean;
}

/** A placeholder replica name for calls by agents, because the test cannot see which replica an agent uses. */
export const ANY_REPLICA = "any";

/** A call that a replica confirmed. */
export interface ConfirmedCall extends TimeSpan {
  readonly replica: string;
}

/** The record of one process of an instance, which is updated during the run. */
export interface ProcessRecord {
  readonly service: string;
  readonly id: string;
  /** Unique within a run, so it identifies the process in every registry. */
  readonly port: number;
  readonly way: RegistrationMechanism;
  readonly startedMs: number;
  /** The lease duration, if the client must send heartbeats. */
  readonly leaseMs?: number;
  /** When the agent's `/serving` first succeeded, or the first registration was confirmed. */
  readyMs?: number;
  /** The confirmed registrations and heartbeats. Empty for agents, whose calls are not observable. */
  readonly reports: ConfirmedCall[];
  /** When the process began to shut down, or crashed. */
  stoppedMs?: number;
  /** The confirmed deregistration. Not set if an unanswered registration may still take effect. */
  deregistered?: ConfirmedCall;
}

/** One reading of a service's instance list from a replica or a caller. */
export interface InstanceListRecord extends TimeSpan {
  readonly viewer: string;
  readonly registry: string;
  readonly service: string;
  /** The error message, if the read failed or got no response. */
  readonly refusal?: string;
  /** Whether the response was marked as incomplete. */
  readonly isPartial?: boolean;
  /** The ports of the instances that are listed as able to serve. */
  readonly serving: readonly number[];
  /** The ports of the instances that are listed but receive no requests. */
  readonly failing: readonly number[];
}

/** A replica's "unknown instance" response to a client's heartbeat. */
export interface UnknownInstanceRecord extends ConfirmedCall {
  readonly port: number;
}

/** A request through an agent or the gateway. */
export interface RequestRecord extends TimeSpan {
  readonly caller: string;
  readonly service: string;
  readonly failure?: string;
  /** The version stamp that the service's Route added to the response, or 0 without a Route. */
  readonly stamp?: number;
}

/** A change of a service's Route. An unconfirmed change may take effect at any later time. */
export interface RouteChangeRecord extends TimeSpan {
  readonly service: string;
  /** The Route's version stamp, or 0 for a deletion. */
  readonly stamp: number;
  readonly failure?: string;
}

/** The version stamp of a service's Route, as read from one replica. */
export interface RouteStampRecord extends TimeSpan {
  readonly viewer: string;
  readonly service: string;
  readonly stamp?: number;
}

/** An operator's credential or CA change at one replica. An unconfirmed change may take effect at any later time. */
export interface TrustChangeRecord extends ConfirmedCall {
  /** The kind of change. For `expire`, the token expires at the end of the span. */
  readonly action: "issue" | "delete" | "revoke" | "expire" | "rotate";
  /** The ids of the affected tokens and certificate holders. */
  readonly subjects: readonly string[];
  /** The minimum CA generation after a rotation. */
  readonly generation?: number;
  readonly failure?: string;
}

/** The credential name that is recorded for a caller without a credential. */
export const NO_IDENTITY = "a caller without an identity";

/** The outcome of presenting a credential at one port of a replica or an agent. */
export interface ProbeRecord extends TimeSpan {
  readonly viewer: string;
  readonly door: string;
  /** The id of a token or of a certificate holder. */
  readonly credential: string;
  readonly outcome: "allowed" | "refused" | "unanswered";
  readonly detail?: string;
}

/** The active root CA, as seen by a replica or a member. */
export interface ActiveRootRecord extends TimeSpan {
  readonly viewer: string;
  readonly pin: string;
}

/** The trust bundle that a member has saved to disk. */
export interface SavedTrustRecord extends ActiveRootRecord {
  readonly generation: number;
  readonly revoked: readonly string[];
  /** Whether the member's certificate was issued by the current CA generation. */
  readonly isRenewed: boolean;
}

/** An unexpected exit of a program. */
export interface ExitRecord {
  readonly atMs: number;
  readonly program: string;
  readonly exit: number | string;
}

/** A step that the cluster must complete after it has lost a machine. */
interface RecoveryRecord extends TimeSpan {
  readonly name: string;
  readonly failure?: string;
}

/** Everything that a run records, as input for the checker. */
export interface History {
  readonly faults: FaultRecord[];
  readonly processes: ProcessRecord[];
  readonly views: InstanceListRecord[];
  readonly denials: UnknownInstanceRecord[];
  readonly requests: RequestRecord[];
  readonly changes: RouteChangeRecord[];
  readonly trustChanges: TrustChangeRecord[];
  readonly probes: ProbeRecord[];
  readonly trusts: SavedTrustRecord[];
  readonly recoveries: RecoveryRecord[];
  readonly exits: ExitRecord[];
  /** The periods in which the test process, which hosts all instances, was starved of CPU. */
  readonly stalls: TimeSpan[];
  /** The final readings, taken after all faults are repaired. */
  last: {
    readonly views: readonly InstanceListRecord[];
    readonly stamps: readonly RouteStampRecord[];
  };
  lastTrust: {
    /** The operator's final attempts to create a token, one per replica. */
    readonly attempts: readonly TrustChangeRecord[];
    readonly roots: readonly ActiveRootRecord[];
    readonly members: readonly SavedTrustRecord[];
  };
}

export function emptyHistory(): History {
  return {
    faults: [],
    processes: [],
    views: [],
    denials: [],
    requests: [],
    changes: [],
    exits: [],
    trustChanges: [],
    probes: [],
    trusts: [],
    stalls: [],
    recoveries: [],
    lastTrust: { attempts: [], roots: [], members: [] },
    last: { views: [], stamps: [] },
  };
}
