/** What a run did and saw. Times are milliseconds since its start, by one monotonic clock. */

/** From when to when something took place. */
export interface Span {
  readonly startMs: number;
  readonly endMs: number;
}

/** How an instance registers. */
export type Way = "agent" | "consul-ttl" | "consul-http" | "eureka" | "nacos";

/** A fault, from before its first step until after its repair. */
export interface FaultRecord extends Span {
  readonly name: string;
  /** Callers that it keeps from the replicas of other zones. */
  readonly cutsOff?: readonly string[];
  /** Callers that do not run. */
  readonly stops?: readonly string[];
  /** Replicas that lose their memory. */
  readonly restarts?: readonly string[];
  /** The replica that loses its disk. */
  readonly wipes?: string;
  /** All replicas lose their memory: an instance is then on the disk of its owner alone. */
  readonly isTotal?: boolean;
}

/** The run does not see which replica an agent talks to. */
export const ANY_REPLICA = "any";

/** A call that a replica confirmed. */
export interface Confirmation extends Span {
  readonly replica: string;
}

/** One process of an instance; the run fills it in as things happen. */
export interface ProcessRecord {
  readonly service: string;
  readonly id: string;
  /** No two processes of a run have the same, so it tells them apart in every registry. */
  readonly port: number;
  readonly way: Way;
  readonly startedMs: number;
  /** Set if its client must report within that time. */
  readonly leaseMs?: number;
  /** Its agent's `/serving`, or its first confirmed registration. */
  readyMs?: number;
  /** Registrations and heartbeats. Those of an agent are not visible. */
  readonly reports: Confirmation[];
  /** When it began to leave, or crashed. */
  stoppedMs?: number;
  /** Not set while a registration without an answer may still take effect. */
  deregistered?: Confirmation;
}

/** What a replica or a caller said of a service. */
export interface ViewRecord extends Span {
  readonly viewer: string;
  readonly registry: string;
  readonly service: string;
  /** Set for an error, or no answer. */
  readonly refusal?: string;
  /** The viewer says that instances may be missing. */
  readonly isPartial?: boolean;
  /** Ports. */
  readonly serving: readonly number[];
  /** Ports that are listed, but get no requests. */
  readonly failing: readonly number[];
}

/** A replica told a client that it does not know its instance. */
export interface DenialRecord extends Confirmation {
  readonly port: number;
}

/** A request through an agent or the gateway. */
export interface RequestRecord extends Span {
  readonly caller: string;
  readonly service: string;
  readonly failure?: string;
  /** What the service's Route added to the response; 0 without a Route. */
  readonly stamp?: number;
}

/** A change of a service's Route. One that is not confirmed may take effect at any later time. */
export interface ChangeRecord extends Span {
  readonly service: string;
  /** 0 deletes the Route. */
  readonly stamp: number;
  readonly failure?: string;
}

/** The stamp of a service's Route at a replica. */
export interface StampRecord extends Span {
  readonly viewer: string;
  readonly service: string;
  readonly stamp?: number;
}

/** What an operator did at one replica. One that is not confirmed may take effect at any later time. */
export interface TrustChangeRecord extends Confirmation {
  /** A token that expires does so at the end of the span. */
  readonly action: "issue" | "delete" | "revoke" | "expire" | "rotate";
  /** Ids of tokens, and holders. */
  readonly subjects: readonly string[];
  /** The least that the CA has after a rotation. */
  readonly generation?: number;
  readonly failure?: string;
}

/** The credential of a caller that shows none. */
export const NO_IDENTITY = "a caller without an identity";

/** A credential that was shown at a port of a replica or an agent. */
export interface ProbeRecord extends Span {
  readonly viewer: string;
  readonly door: string;
  /** The id of a token, or a holder. */
  readonly credential: string;
  readonly outcome: "allowed" | "refused" | "unanswered";
  readonly detail?: string;
}

/** The active root, as a replica or a member knows it. */
export interface RootRecord extends Span {
  readonly viewer: string;
  readonly pin: string;
}

/** The trust that a member has saved. */
export interface TrustRecord extends RootRecord {
  readonly generation: number;
  readonly revoked: readonly string[];
  /** Its certificate is of that generation. */
  readonly isRenewed: boolean;
}

/** A program that ended although the run did not end it. */
export interface ExitRecord {
  readonly atMs: number;
  readonly program: string;
  readonly exit: number | string;
}

/** A step that the cluster must complete after it has lost a machine. */
interface RecoveryRecord extends Span {
  readonly name: string;
  readonly failure?: string;
}

/** All that the checker gets. */
export interface History {
  readonly faults: FaultRecord[];
  readonly processes: ProcessRecord[];
  readonly views: ViewRecord[];
  readonly denials: DenialRecord[];
  readonly requests: RequestRecord[];
  readonly changes: ChangeRecord[];
  readonly trustChanges: TrustChangeRecord[];
  readonly probes: ProbeRecord[];
  readonly trusts: TrustRecord[];
  readonly recoveries: RecoveryRecord[];
  readonly exits: ExitRecord[];
  /** When the run itself, and so every instance, got no time of a busy machine. */
  readonly stalls: Span[];
  /** What everybody says once all is repaired. */
  last: { readonly views: readonly ViewRecord[]; readonly stamps: readonly StampRecord[] };
  lastTrust: {
    /** Of the operator, one at each replica. */
    readonly attempts: readonly TrustChangeRecord[];
    readonly roots: readonly RootRecord[];
    readonly members: readonly TrustRecord[];
  };
}

/** Nothing has happened yet. */
export function emptyHistory(): History {
  return {
    ...{ faults: [], processes: [], views: [], denials: [], requests: [], changes: [], exits: [] },
    ...{ trustChanges: [], probes: [], trusts: [], stalls: [], recoveries: [] },
    lastTrust: { attempts: [], roots: [], members: [] },
    last: { views: [], stamps: [] },
  };
}
