import type { InstanceState } from "../../registry/core/instance-state.ts";
import type { InstanceId, ServiceKey } from "../../shared/core/names.ts";
import type { ReplicaRun } from "../../shared/core/origin.ts";
import type { OriginPosition } from "../../shared/core/version-vector.ts";
import type { StreamCounts } from "../../shared/streams/core/stream-shares.ts";
import type { ReplicaCall, ReplicaCallReply } from "./calls.ts";

/** The messages between replicas; `shared/wire` encodes them. */
export type ReplicationMessage =
  | ChangeBatch
  | Heartbeat
  | PullRequest
  | PullChunk
  | ReplicaControlMessage
  | ReplicaCall
  | ReplicaCallReply;

/** The sender's full state of one instance. Merging an entry twice or late is harmless. */
export interface StateEntry {
  readonly service: ServiceKey;
  readonly id: InstanceId;
  readonly state: InstanceState;
}

/** Instances that a replica changed. Each entry has one sequence number, so there are `seq - prevSeq` entries. */
export interface ChangeBatch {
  readonly type: "changes";
  readonly origin: ReplicaRun;
  /** The sequence number that precedes the first entry. */
  readonly prevSeq: number;
  readonly seq: number;
  readonly entries: readonly StateEntry[];
}

/** A replica's position in the change log of a peer. */
export interface ReceivedPosition extends ReplicaRun {
  readonly seq: number;
  /** The peer's latest known epoch, even if none of its changes has arrived. Messages of lower epochs are ignored. */
  readonly heardEpoch: number;
  /** The time since the last message from the peer. */
  readonly silentMs: number;
  /** The `sentMs` of the peer's last heartbeat, plus the time since that heartbeat arrived. */
  readonly echoMs?: number | undefined;
}

/** Sent by every replica each second. */
export interface Heartbeat {
  readonly type: "heartbeat";
  readonly origin: ReplicaRun;
  readonly seq: number;
  /** The sender's wall clock, to compute clock offsets. */
  readonly wallMs: number;
  /** The sender's monotonic clock, which others echo. */
  readonly sentMs?: number | undefined;
  readonly received: readonly ReceivedPosition[];
  /** Where agents and clients reach the replica, `host:port`. */
  readonly address: string;
  readonly softwareVersion: string;
  /** The replica's capabilities, as defined in `shared/core/capabilities`. */
  readonly capabilities: readonly string[];
  readonly flags: MemberFlags;
  /** The replica's client counts. */
  readonly streams?: StreamCounts | undefined;
}

export interface MemberFlags {
  /** The replica is shutting down and redirects its clients to peers. */
  readonly isLeaving: boolean;
  /** The replica reaches too few peers to declare any of them dead. */
  readonly isIsolated: boolean;
  /** The replica has waited long enough after startup for instances to register again. */
  readonly isSettled: boolean;
  /** The replica has no room for further instances. Default: `false`. */
  readonly isLowOnMemory?: boolean;
}

/** The data that a pull requests. `changes`: all changes after a sequence number. */
export type PullSelection =
  { readonly kind: "changes"; readonly afterSeq: number } | DifferencesSelection | MissingSelection;

/** The first step of a comparison, which finds the buckets whose checksums differ from `sums`. */
export interface DifferencesSelection {
  readonly kind: "differences";
  readonly sums: Int32Array;
  /** Omitted after a long absence, which needs whole buckets with all their tombstones. */
  readonly narrowing?:
    | {
        /** The checksums include only the tombstones after this time. */
        readonly endedAfterHlc: number;
        /** The requester's positions. Buckets that have changed since are skipped. */
        readonly positions: readonly OriginPosition[];
      }
    | undefined;
}

/** The second step of a comparison: the instances in the buckets whose states are not among the `held` hashes. */
export interface MissingSelection {
  readonly kind: "missing";
  readonly buckets: readonly number[];
  readonly held: readonly number[];
}

/** Requests one chunk of a session; the request for chunk 0 opens it. */
export interface PullRequest {
  readonly type: "pull-request";
  /** The id and epoch of the replica that should answer. */
  readonly origin: ReplicaRun;
  readonly requester: string;
  /** The session's id, which is unique for the requester. */
  readonly session: number;
  readonly want: PullSelection;
  /** The zero-based chunk index. */
  readonly chunk: number;
}

/**
 * `too-old`: the requested changes have been discarded. `other-epoch`: the server has restarted.
 * `unknown-session`: the server dropped the session; start again.
 */
export type PullStatus = "ok" | "too-old" | "other-epoch" | "unknown-session";

/** One chunk of a pull session. All chunks of a session come from the same snapshot. */
export interface PullChunk {
  readonly type: "pull-chunk";
  readonly origin: ReplicaRun;
  readonly session: number;
  readonly status: PullStatus;
  readonly chunk: number;
  readonly chunkCount: number;
  readonly entries: readonly StateEntry[];
  /** The server's position in every replica's change log, including its own, at the time of the snapshot. */
  readonly known: readonly OriginPosition[];
  /** The buckets that need the second step of a comparison. Default: none. */
  readonly differing?: readonly number[] | undefined;
}

/** A one-time announcement. `leave`: the sender is shutting down, and its clients have moved to other replicas. */
export interface ReplicaControlMessage {
  readonly type: "control";
  readonly origin: ReplicaRun;
  readonly kind: "leave";
}
