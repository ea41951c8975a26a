import {
  type PullChunk as ChunkMessage,
  type KnownPosition as KnownMessage,
  type PullRequest as RequestMessage,
  PullStatus as StatusCode,
} from "../../gen/weir/replication/v1/replication.ts";
import { BUCKET_COUNT } from "../../registry/core/table-digest.ts";
import type { OriginPosition } from "../../shared/core/version-vector.ts";
import { malformedReplicationError, safeIntegerFromWire } from "../../shared/wire/parts.ts";
import type { PullChunk, PullRequest, PullSelection, PullStatus } from "../core/messages.ts";
import { entryFromWire, entryToWire, originFromWire, originToWire } from "./state-entry.ts";

export function requestToWire(request: PullRequest): RequestMessage {
  const { origin, requester, session, chunk, want } = request;
  return {
    origin: originToWire(origin),
    requester,
    session: BigInt(session),
    chunk,
    // The server reads `want` only from the request for the first chunk.
    want: chunk === 0 ? wantToWire(want) : undefined,
  };
}

/** @throws MeshError for a malformed request */
export function requestFromWire(message: RequestMessage): PullRequest {
  const { chunk, requester, want } = message;
  return {
    type: "pull-request",
    origin: originFromWire(message.origin),
    requester,
    chunk,
    session: safeIntegerFromWire(message.session, "session"),
    want: chunk === 0 ? wantFromWire(want) : { kind: "changes", afterSeq: 0 },
  };
}

function wantToWire(want: PullSelection): RequestMessage["want"] {
  if (want.kind === "changes") return { $case: "afterSeq", value: BigInt(want.afterSeq) };
  const value = Buffer.alloc(want.sums.length * 4);
  for (const [i, sum] of want.sums.entries()) value.writeInt32LE(sum, i * 4);
  return { $case: "bucketSums", value };
}

function wantFromWire(want: RequestMessage["want"]): PullSelection {
  if (want === undefined) throw malformedReplicationError("a pull is of an unknown kind");
  if (want.$case === "afterSeq")
    return { kind: "changes", afterSeq: safeIntegerFromWire(want.value, "after_seq") };
  const { buffer, byteOffset, byteLength } = want.value;
  const sums = new Int32Array(2 * BUCKET_COUNT);
  if (byteLength !== sums.length * 4) throw malformedReplicationError("buckets are missing");
  const view = new DataView(buffer, byteOffset, byteLength);
  for (const i of sums.keys()) sums[i] = view.getInt32(i * 4, true);
  return { kind: "differences", sums };
}

export function chunkToWire(chunk: PullChunk): ChunkMessage {
  return {
    origin: originToWire(chunk.origin),
    session: BigInt(chunk.session),
    status: STATUS_CODES[chunk.status],
    chunk: chunk.chunk,
    chunkCount: chunk.chunkCount,
    entries: chunk.entries.map(entryToWire),
    known: chunk.known.map(({ sequence, ...origin }) => ({
      origin: originToWire(origin),
      seq: BigInt(sequence),
    })),
  };
}

/** @throws MeshError for a malformed chunk */
export function chunkFromWire(message: ChunkMessage): PullChunk {
  return {
    type: "pull-chunk",
    origin: originFromWire(message.origin),
    session: safeIntegerFromWire(message.session, "session"),
    status: statusFromWire(message.status),
    chunk: message.chunk,
    chunkCount: message.chunkCount,
    entries: message.entries.map(entryFromWire),
    known: message.known.map(knownFromWire),
  };
}

function knownFromWire({ origin, seq }: KnownMessage): OriginPosition {
  return { ...originFromWire(origin), sequence: safeIntegerFromWire(seq, "seq") };
}

const STATUS_CODES: Readonly<Record<PullStatus, StatusCode>> = {
  ok: StatusCode.PULL_STATUS_OK,
  "too-old": StatusCode.PULL_STATUS_TOO_OLD,
  "other-epoch": StatusCode.PULL_STATUS_OTHER_EPOCH,
  "unknown-session": StatusCode.PULL_STATUS_UNKNOWN_SESSION,
};

/** Maps an unknown status to `unknown-session`, which restarts the pull. */
function statusFromWire(code: StatusCode): PullStatus {
  switch (code) {
    case StatusCode.PULL_STATUS_OK:
      return "ok";
    case StatusCode.PULL_STATUS_TOO_OLD:
      return "too-old";
    case StatusCode.PULL_STATUS_OTHER_EPOCH:
      return "other-epoch";
    default:
      return "unknown-session";
  }
}
