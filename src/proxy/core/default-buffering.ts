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
  /** The time after which the client is assumed to wait for the response; `undefined` for never. */
  readonly waitMs: number | undefined;
  /** Whether the wait starts again while the body keeps arriving. */
  readonly isExtended: boolean;
}

/** Covers photos and attachments. nginx refuses more than 1 MiB by default. */
const MAX_BYTES = 32 * 2 ** 20;

const FOR_DECLARED_LENGTH: Patience = { bytes: MAX_BYTES, waitMs: undefined, isExtended: true };
const FOR_DOCUMENTS: Patience = { bytes: MAX_BYTES, waitMs: 5_000, isExtended: true };
const FOR_POSSIBLE_STREAMS: Patience = { bytes: MAX_BYTES, waitMs: 1_000, isExtended: false };

/** The media types that an application reads as a whole: forms, JSON and XML, except in streaming protocols. */
const DOCUMENT =
  /^(?:application\/(?!connect\+|grpc|stream\+)(?:x-www-form-urlencoded|(?:[\w.-]+\+)?(?:json|xml))|multipart\/form-data|text\/xml)\s*(?:;|$)/i;

/** @returns `undefined` for a body that is streamed from its start */
export function patienceFor(request: { header(name: string): string }): Patience | undefined {
  // Buffering would drop the trailers.
  if (request.header("trailer") !== "") return undefined;
  const length = request.header("content-length");
  if (length === "")
    return DOCUMENT.test(request.header("content-type")) ? FOR_DOCUMENTS : FOR_POSSIBLE_STREAMS;
  // With `Expect`, the instance may refuse the body before the client sends it.
  const streams = Number(length) > MAX_BYTES || request.header("expect") !== "";
  return streams ? undefined : FOR_DECLARED_LENGTH;
}
