import {
  type PullChunk as ChunkMessage,
  type KnownPosition as KnownMessage,
  type PullRequest as RequestMessage,
  PullStatus as StatusCode,
} from "../../gen/weir/replication/v1/replication.ts";
import { BUCKET_COUNT } from "../../registry/core/table-digest.ts";
import { MAX_VECTOR_ENTRIES, type OriginPosition } from "../../shared/core/version-vector.ts";
import { malformedReplicationError, safeIntegerFromWire } from "../../shared/wire/parts.ts";
import { enumShape } from "../../shared/wire/shape.ts";
import type { PullChunk, PullRequest, PullSelection } from "../core/messages.ts";
import { entryFromWire, entryToWire, originFromWire, originToWire } from "./state-entry.ts";

export function requestToWire(request: PullRequest): RequestMessage {
  const { origin, requester, session, chunk, want } = request;
  const narrowing = chunk === 0 && want.kind === "differences" ? want.narrowing : undefined;
  return {
    origin: originToWire(origin),
    requester,
    session: BigInt(session),
    chunk,
    // The server reads `want` only from the request for the first chunk.
    want: chunk === 0 ? wantToWire(want) : undefined,
    narrowing: narrowing && {
      endedAfterHlc: BigInt(narrowing.endedAfterHlc),
      positions: narrowing.positions.map(knownToWire),
    },
  };
}

/** @throws MeshError for a malformed request */
export function requestFromWire(message: RequestMessage): PullRequest {
  const { chunk, requester } = message;
  return {
    type: "pull-request",
    origin: originFromWire(message.origin),
    requester,
    chunk,
    session: safeIntegerFromWire(message.session, "session"),
    want: chunk === 0 ? wantFromWire(message) : { kind: "changes", afterSeq: 0 },
  };
}

function wantToWire(want: PullSelection): RequestMessage["want"] {
  if (want.kind === "changes") return { $case: "afterSeq", value: BigInt(want.afterSeq) };
  if (want.kind === "missing")
    return {
      $case: "held",
      value: { buckets: bucketsToWire(want.buckets), hashes: [...want.held] },
    };
  const value = Buffer.alloc(want.sums.length * 4);
  for (const [i, sum] of want.sums.entries()) value.writeInt32LE(sum, i * 4);
  return { $case: "bucketSums", value };
}

function wantFromWire({ want, narrowing }: RequestMessage): PullSelection {
  if (want === undefined) throw malformedReplicationError("a pull is of an unknown kind");
  if (want.$case === "afterSeq")
    return { kind: "changes", afterSeq: safeIntegerFromWire(want.value, "after_seq") };
  if (want.$case === "held")
    return {
      kind: "missing",
      buckets: bucketsFromWire(want.value.buckets),
      held: want.value.hashes,
    };
  const { buffer, byteOffset, byteLength } = want.value;
  const sums = new Int32Array(2 * BUCKET_COUNT);
  if (byteLength !== sums.length * 4) throw malformedReplicationError("buckets are missing");
  const view = new DataView(buffer, byteOffset, byteLength);
  for (const i of sums.keys()) sums[i] = view.getInt32(i * 4, true);
  if (narrowing === undefined) return { kind: "differences", sums };
  const endedAfterHlc = safeIntegerFromWire(narrowing.endedAfterHlc, "ended_after_hlc");
  const positions = narrowing.positions.slice(0, MAX_VECTOR_ENTRIES).map(knownFromWire);
  return { kind: "differences", sums, narrowing: { endedAfterHlc, positions } };
}

function bucketsToWire(buckets: readonly number[]): Buffer {
  const bits = Buffer.alloc(buckets.length === 0 ? 0 : BUCKET_COUNT / 8);
  for (const bucket of buckets) bits[bucket >> 3] = (bits[bucket >> 3] ?? 0) | (1 << (bucket & 7));
  return bits;
}

function bucketsFromWire(bits: Uint8Array): number[] {
  const all = Array.from(
    { length: Math.min(BUCKET_COUNT, 8 * bits.length) },
    (_, bucket) => bucket,
  );
  return all.filter((bucket) => ((bits[bucket >> 3] ?? 0) >> (bucket & 7)) & 1);
}

export function chunkToWire(chunk: PullChunk): ChunkMessage {
  return {
    origin: originToWire(chunk.origin),
    session: BigInt(chunk.session),
    status: STATUS.write(chunk.status),
    chunk: chunk.chunk,
    chunkCount: chunk.chunkCount,
    entries: chunk.entries.map(entryToWire),
    known: chunk.known.map(knownToWire),
    differingBuckets: bucketsToWire(chunk.differing ?? []),
  };
}

/** @throws MeshError for a malformed chunk */
export function chunkFromWire(message: ChunkMessage): PullChunk {
  return {
    type: "pull-chunk",
    origin: originFromWire(message.origin),
    session: safeIntegerFromWire(message.session, "session"),
    status: STATUS.read(message.status),
    chunk: message.chunk,
    chunkCount: message.chunkCount,
    entries: message.entries.map(entryFromWire),
    known: message.known.map(knownFromWire),
    ...(message.differingBuckets.length > 0 && {
      differing: bucketsFromWire(message.differingBuckets),
    }),
  };
}

function knownToWire({ sequence, ...origin }: OriginPosition): KnownMessage {
  return { origin: originToWire(origin), seq: BigInt(sequence) };
}

function knownFromWire({ origin, seq }: KnownMessage): OriginPosition {
  return { ...originFromWire(origin), sequence: safeIntegerFromWire(seq, "seq") };
}

/** Maps an unknown status to `unknown-session`, which restarts the pull. */
const STATUS = enumShape(StatusCode, "PULL_STATUS", "unknown-session");
