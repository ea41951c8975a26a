import {
  AnyVersionEnvelope,
  type ChangeBatch as ChangesMessage,
  ControlKind,
  type Control as ControlMessage,
  Envelope,
  type Heartbeat as HeartbeatMessage,
  type ReceivedPosition as ReceivedMessage,
} from "../../gen/weir/replication/v1/replication.ts";
import { sanitizeCapabilities } from "../../shared/core/capabilities.ts";
import { MeshError } from "../../shared/core/mesh-error.ts";
import { safeIntegerFromWire } from "../../shared/wire/parts.ts";
import type { IncompatibleReplica } from "../core/incompatible-replicas.ts";
import type {
  ChangeBatch,
  Heartbeat,
  ReceivedPosition,
  ReplicaControlMessage,
  ReplicationMessage,
} from "../core/messages.ts";
import { callFromWire, callToWire, replyFromWire, replyToWire } from "./replication-calls.ts";
import { chunkFromWire, chunkToWire, requestFromWire, requestToWire } from "./replication-pull.ts";
import { entryFromWire, entryToWire, originFromWire, originToWire } from "./state-entry.ts";

const PROTOCOL_VERSION = 2;

/**
 * Why a message was rejected. `garbage`: malformed. `other-cluster`: from another cluster on the same bus.
 * `other-version`: from a release with an incompatible protocol version. `unknown-kind`: a message type from a later
 * release.
 */
export interface ReplicationProblem {
  readonly kind: "garbage" | "other-cluster" | "other-version" | "unknown-kind";
  readonly message: string;
}

export type DecodedReplication =
  | { readonly isGood: true; readonly message: ReplicationMessage }
  | { readonly isGood: false; readonly problem: ReplicationProblem };

export class ReplicationWire {
  readonly #cluster: string;
  readonly #problem: (problem: ReplicationProblem) => void;

  /** @param problem is called for each message that `decode` rejects, which may be very often during a flood */
  constructor(cluster: string, problem: (problem: ReplicationProblem) => void = () => undefined) {
    this.#cluster = cluster;
    this.#problem = problem;
  }

  encode(message: ReplicationMessage): Uint8Array {
    const cluster = this.#cluster;
    const envelope = { cluster, protocolVersion: PROTOCOL_VERSION, message: toWire(message) };
    return Envelope.encode(envelope).finish();
  }

  /** Never throws, and keeps no reference to the bytes. @returns `undefined` for a refused message */
  decode(bytes: Uint8Array): ReplicationMessage | undefined {
    // Replicas publish empty messages to test whether they are permitted to send again.
    if (bytes.length === 0) return undefined;
    const decoded = decodeReplication(this.#cluster, bytes);
    if (decoded.isGood) return decoded.message;
    this.#problem(decoded.problem);
    return undefined;
  }

  strayOf(bytes: Uint8Array): IncompatibleReplica | undefined {
    try {
      const { cluster, protocolVersion, heartbeat } = AnyVersionEnvelope.decode(bytes);
      const isOther = protocolVersion > 0 && protocolVersion !== PROTOCOL_VERSION;
      if (cluster !== this.#cluster || !isOther || heartbeat === undefined) return undefined;
      return { replicaId: originFromWire(heartbeat.origin).replicaId, protocolVersion };
    } catch {
      return undefined;
    }
  }
}

/** Never throws, because any program on the bus can publish arbitrary bytes. Keeps no reference to `bytes`. */
export function decodeReplication(cluster: string, bytes: Uint8Array): DecodedReplication {
  try {
    const envelope = Envelope.decode(bytes);
    if (envelope.cluster !== cluster) {
      return refused("other-cluster", `is of cluster "${envelope.cluster.slice(0, 64)}"`);
    }
    if (envelope.protocolVersion !== PROTOCOL_VERSION) {
      const { protocolVersion } = envelope;
      return refused(
        "other-version",
        `has protocol version ${protocolVersion}, not ${PROTOCOL_VERSION}`,
      );
    }
    if (envelope.message === undefined) return refused("unknown-kind", "is of an unknown kind");
    return { isGood: true, message: fromWire(envelope.message) };
  } catch (error) {
    return refused("garbage", error instanceof Error ? error.message : "cannot be read");
  }
}

function refused(kind: ReplicationProblem["kind"], message: string): DecodedReplication {
  return { isGood: false, problem: { kind, message } };
}

function toWire(message: ReplicationMessage): Envelope["message"] {
  switch (message.type) {
    case "changes":
      return { $case: "changes", value: changesToWire(message) };
    case "heartbeat":
      return { $case: "heartbeat", value: heartbeatToWire(message) };
    case "pull-request":
      return { $case: "pullRequest", value: requestToWire(message) };
    case "pull-chunk":
      return { $case: "pullChunk", value: chunkToWire(message) };
    case "control":
      return {
        $case: "control",
        value: { origin: originToWire(message.origin), kind: ControlKind.CONTROL_KIND_LEAVE },
      };
    case "call":
      return { $case: "call", value: callToWire(message) };
    case "call-reply":
      return { $case: "callReply", value: replyToWire(message) };
  }
}

function fromWire(message: NonNullable<Envelope["message"]>): ReplicationMessage {
  switch (message.$case) {
    case "changes":
      return changesFromWire(message.value);
    case "heartbeat":
      return heartbeatFromWire(message.value);
    case "pullRequest":
      return requestFromWire(message.value);
    case "pullChunk":
      return chunkFromWire(message.value);
    case "control":
      return controlFromWire(message.value);
    case "call":
      return callFromWire(message.value);
    case "callReply":
      return replyFromWire(message.value);
  }
}

function changesToWire({ origin, prevSeq, seq, entries }: ChangeBatch): ChangesMessage {
  return {
    origin: originToWire(origin),
    prevSeq: BigInt(prevSeq),
    seq: BigInt(seq),
    entries: entries.map(entryToWire),
  };
}

function changesFromWire(message: ChangesMessage): ChangeBatch {
  const prevSeq = safeIntegerFromWire(message.prevSeq, "prev_seq");
  const seq = safeIntegerFromWire(message.seq, "seq");
  if (seq - prevSeq !== message.entries.length) {
    throw new MeshError("PROTOCOL_VIOLATION", "a batch does not have as many entries as it says");
  }
  const entries = message.entries.map(entryFromWire);
  return { type: "changes", origin: originFromWire(message.origin), prevSeq, seq, entries };
}

function heartbeatToWire(heartbeat: Heartbeat): HeartbeatMessage {
  const { isLeaving, isIsolated, isSettled } = heartbeat.flags;
  return {
    origin: originToWire(heartbeat.origin),
    seq: BigInt(heartbeat.seq),
    wallMs: BigInt(Math.max(0, Math.floor(heartbeat.wallMs))),
    received: heartbeat.received.map(receivedToWire),
    address: heartbeat.address,
    softwareVersion: heartbeat.softwareVersion,
    capabilities: [...heartbeat.capabilities],
    leaving: isLeaving,
    isolated: isIsolated,
    settled: isSettled,
    lowOnMemory: heartbeat.flags.isLowOnMemory === true,
    streams: heartbeat.streams,
    sentMs: wholeMs(heartbeat.sentMs),
  };
}

function heartbeatFromWire(message: HeartbeatMessage): Heartbeat {
  const { address, softwareVersion, leaving, isolated, settled } = message;
  return {
    type: "heartbeat",
    origin: originFromWire(message.origin),
    seq: safeIntegerFromWire(message.seq, "seq"),
    wallMs: safeIntegerFromWire(message.wallMs, "wall_ms"),
    received: message.received.map(receivedFromWire),
    address,
    softwareVersion,
    capabilities: sanitizeCapabilities(message.capabilities),
    flags: {
      isLeaving: leaving,
      isIsolated: isolated,
      isSettled: settled,
      ...(message.lowOnMemory && { isLowOnMemory: true }),
    },
    ...(message.streams && { streams: message.streams }),
    ...(message.sentMs !== undefined && { sentMs: safeIntegerFromWire(message.sentMs, "sent_ms") }),
  };
}

function receivedToWire({
  seq,
  heardEpoch,
  silentMs,
  echoMs,
  ...origin
}: ReceivedPosition): ReceivedMessage {
  return {
    origin: originToWire(origin),
    seq: BigInt(seq),
    heardEpoch: BigInt(heardEpoch),
    silentMs: BigInt(Math.max(0, Math.floor(silentMs))),
    echoMs: wholeMs(echoMs),
  };
}

function wholeMs(ms: number | undefined): bigint | undefined {
  return ms === undefined ? undefined : BigInt(Math.max(0, Math.floor(ms)));
}

function receivedFromWire(message: ReceivedMessage): ReceivedPosition {
  return {
    ...originFromWire(message.origin),
    seq: safeIntegerFromWire(message.seq, "seq"),
    silentMs: safeIntegerFromWire(message.silentMs, "silent_ms"),
    heardEpoch: safeIntegerFromWire(message.heardEpoch, "heard_epoch"),
    ...(message.echoMs !== undefined && { echoMs: safeIntegerFromWire(message.echoMs, "echo_ms") }),
  };
}

function controlFromWire({ origin, kind }: ControlMessage): ReplicaControlMessage {
  if (kind !== ControlKind.CONTROL_KIND_LEAVE) {
    throw new MeshError("PROTOCOL_VIOLATION", "a control message is of an unknown kind");
  }
  return { type: "control", origin: originFromWire(origin), kind: "leave" };
}
