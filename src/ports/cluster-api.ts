import type { ReplicaState } from "../core/model/replica-state.ts";
import type { BusProblemKind, DeniedSubject } from "./bus.ts";
import type { Agreement, ClusterView, ReplicaIdentity } from "./cluster-view.ts";

/** A cluster as reported by the API. Values that only newer servers know are `unknown`. */
export interface ClusterSummary extends Pick<ClusterView, "waiting" | "strays"> {
  /** Empty when the server runs alone; `members` is empty then. */
  readonly name: string;
  /** First the replica that answered, then the others by id. */
  readonly members: readonly MemberSummary[];
  /** The bus as seen by the replica that answered; `undefined` when it runs alone. */
  readonly bus: BusSummary | undefined;
  readonly isSynced: boolean;
  readonly garbageCount: number;
  readonly identity: ReplicaIdentity;
  /** Instances whose owning replica is gone. */
  readonly orphanCount: number;
  /** Instances that the answering replica took over and whose clients have not reconnected. */
  readonly unownedCount: number;
  /** The leading replica; `""` when none is known. */
  readonly leader: string;
}

export interface MemberSummary {
  readonly id: string;
  readonly isSelf: boolean;
  readonly state: ReplicaState | "unknown";
  readonly epoch: number;
  readonly sequence: number;
  /** How many of its changes the answering replica has not received. */
  readonly lag: number;
  readonly isPulling: boolean;
  readonly digest: Agreement;
  readonly clockOffsetMs: number;
  /** `host:port`; `""` when unknown. */
  readonly address: string;
  readonly softwareVersion: string;
  readonly capabilities: readonly string[];
  readonly isSettled: boolean;
  readonly isIsolated: boolean;
  readonly isLeaving: boolean;
  readonly instanceCount: number;
  readonly quarantinedCount: number;
  readonly silentMs: number;
  readonly mismatchCount: number;
  readonly gapCount: number;
}

export interface BusSummary {
  readonly isConnected: boolean;
  readonly server: string;
  readonly serverName: string;
  /** How long it has been connected or disconnected. */
  readonly forMs: number;
  /** 0 before the first connection. */
  readonly maxPayloadBytes: number;
  readonly rttMs: number | undefined;
  readonly reconnectCount: number;
  readonly droppedCount: number;
  /** Kept after it is solved; `""` when there was none. */
  readonly lastProblem: string;
  readonly lastProblemKind: BusProblemKind | "unknown" | undefined;
  readonly denied: readonly DeniedSubject[];
}
