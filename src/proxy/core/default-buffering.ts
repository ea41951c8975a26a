/**
 * Decides which bodies a gateway buffers when no Route says so. An HTTP/1.1 server may lose a worker to a slow upload,
 * and WSGI and CGI read a chunked body as empty. Large uploads and streams must still flow.
 */

import type { BufferSpec } from "../../routing/core/filter-spec.ts";

/** Marks the `bufferBody` filter that a gateway adds. Most bodies fit into its memory, and need no writable disk. */
export const DEFAULT_BUFFER: BufferSpec = { memory: 2 ** 20 };

/** The limits after which a body that is still incomplete is streamed. */
export interface Patience {
  readonly bytes: number;
  /** A client that stalls for this time may be waiting for the response. `undefined`: such a client gets 408 in the end. */
  readonly stallMs: number | undefined;
  /** A body that lasts this long may be a stream. A multiple of `stallMs`. */
  readonly totalMs: number;
}

/** Covers photos and attachments. nginx refuses more than 1 MiB by default. */
const MAX_BYTES = 32 * 2 ** 20;

const WITH_LENGTH = {
  document: { bytes: MAX_BYTES, stallMs: undefined, totalMs: Number.POSITIVE_INFINITY },
  // Some tunnels, such as RTSP over HTTP, declare a length that they never reach.
  other: { bytes: MAX_BYTES, stallMs: 5_000, totalMs: Number.POSITIVE_INFINITY },
};

const WITHOUT_LENGTH = {
  document: { bytes: MAX_BYTES, stallMs: 5_000, totalMs: 60_000 },
  other: { bytes: MAX_BYTES, stallMs: 1_000, totalMs: 1_000 },
};

/** The media types of streams, and bodies that name no particular type. All others are documents, which end. */
const POSSIBLE_STREAM =
  /^(?:$|audio\/|video\/|application\/(?:grpc|connect\+|stream\+|octet-stream|(?:x-)?ndjson|jsonl|json-seq|x-rtsp-tunnelled)|text\/event-stream|multipart\/x-mixed-replace)/i;

/** @returns `undefined` for a body that is streamed from its start */
export function patienceFor(request: { header(name: string): string }): Patience | undefined {
  // Buffering would drop the trailers.
  if (request.header("trailer") !== "") return undefined;
  const length = request.header("content-length");
  const kind = POSSIBLE_STREAM.test(request.header("content-type")) ? "other" : "document";
  if (length === "") return WITHOUT_LENGTH[kind];
  // With `Expect`, the instance may refuse the body before the client sends it.
  const streams = Number(length) > MAX_BYTES || request.header("expect") !== "";
  return streams ? undefined : WITH_LENGTH[kind];
}
