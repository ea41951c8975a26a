import type { InstanceId, ServiceKey } from "../model/names.ts";
import type { Origin } from "../model/origin.ts";
import type { OriginPosition } from "../model/version-vector.ts";
import type { InstanceState } from "../registry/instance-state.ts";
import type { Call, CallReply } from "./calls.ts";
import type { StreamCounts } from "./stream-shares.ts";

/** The messages between replicas; `io/wire` encodes them. */
export type ReplicationMessage =
  | ChangeBatch
  | Heartbeat
  | PullRequest
  | PullChunk
  | Control
  | Call
  | CallReply;

/** All that the sender knows of an instance. Merging it twice, or late, does no harm. */
export interface StateEntry {
  readonly service: ServiceKey;
  readonly id: InstanceId;
  readonly state: InstanceState;
}

/** Instances that a replica changed. Each entry advances its sequence by one, so there are `seq - prevSeq` entries. */
export interface ChangeBatch {
  readonly type: "changes";
  readonly origin: Origin;
  /** Sequence before the first of the entries. */
  readonly prevSeq: number;
  readonly seq: number;
  readonly entries: readonly StateEntry[];
}

/** How far a replica has received the changes of another one. */
export interface ReceivedPosition extends Origin {
  readonly seq: number;
  /** The latest epoch that it knows, received or not; it ignores messages of lower ones. */
  readonly heardEpoch: number;
  /** Time since it received a message from that replica. */
  readonly silentMs: number;
  /** `sentMs` of that replica's last heartbeat, plus the time since it arrived. */
  readonly echoMs?: number | undefined;
}

/** Sent by every replica each second. */
export interface Heartbeat {
  readonly type: "heartbeat";
  readonly origin: Origin;
  readonly seq: number;
  /** The sender's wall clock, to compute clock offsets. */
  readonly wallMs: number;
  /** The sender's monotonic clock, which others echo. Earlier releases send none. */
  readonly sentMs?: number | undefined;
  readonly received: readonly ReceivedPosition[];
  /** Where agents and clients reach the replica, `host:port`. */
  readonly address: string;
  readonly softwareVersion: string;
  /** See `core/model/capabilities`. */
  readonly capabilities: readonly string[];
  readonly flags: MemberFlags;
  /** Release 0.1 does not report them. */
  readonly streams?: StreamCounts | undefined;
}

export interface MemberFlags {
  /** It is shutting down and sends its clients to others. */
  readonly isLeaving: boolean;
  /** It reaches too few replicas to declare others dead. */
  readonly isIsolated: boolean;
  /** Its answers are complete. */
  readonly isSettled: boolean;
}

/**
 * What a replica requests of another one. `changes`: those after a sequence. `differences`: all instances in the
 * buckets whose sums differ from these.
 */
export type PullWant =
  | { readonly kind: "changes"; readonly afterSeq: number }
  | { readonly kind: "differences"; readonly sums: Int32Array };

/** Requests one chunk of a session; the request for chunk 0 opens it. */
export interface PullRequest {
  readonly type: "pull-request";
  /** The run of the replica that is asked. */
  readonly origin: Origin;
  readonly requester: string;
  /** Unique among the requester's sessions. */
  readonly session: number;
  readonly want: PullWant;
  /** From 0. */
  readonly chunk: number;
}

/**
 * `too-old`: the changes after that sequence are no longer kept. `other-epoch`: the replica has started anew.
 * `unknown-session`: it dropped the session; start again.
 */
export type PullStatus = "ok" | "too-old" | "other-epoch" | "unknown-session";

/** One chunk of a session. All chunks of a session are of one moment. */
export interface PullChunk {
  readonly type: "pull-chunk";
  readonly origin: Origin;
  readonly session: number;
  readonly status: PullStatus;
  readonly chunk: number;
  readonly chunkCount: number;
  readonly entries: readonly StateEntry[];
  /** How far the replica had received each one's changes, its own included, at that moment. */
  readonly known: readonly OriginPosition[];
}

/** Sent once. `leave`: this replica shuts down, and its clients have already moved to others. */
export interface Control {
  readonly type: "control";
  readonly origin: Origin;
  readonly kind: "leave";
}
