import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { ClientHttp2Stream } from "node:http2";
import { addAbortSignal } from "node:stream";
import { types } from "node:util";
import type { Dispatcher } from "undici";
import { headerValue, http2Headers } from "./dispatch-headers.ts";
import { errors } from "./undici-parts.ts";

/** Node publishes each new stream here, during the call that opens it. */
const STREAM_CREATED = "http2.client.stream.created";

/** Node resets new streams while a session holds 10 MB of unsent data, so bodies are written in pieces. */
const PIECE_BYTES = 64 * 1024;

const UNWATCHED = `with Node ${process.version} and this version of undici, the mesh cannot tell whether an HTTP/2 response is whole; use the versions in docs/internals/dependencies.md`;

type Controller = Dispatcher.DispatchController;
type Handler = Dispatcher.DispatchHandler;
type Headers = Parameters<NonNullable<Handler["onResponseEnd"]>>[1];
type Chunks = AsyncIterable<string | Uint8Array> | Iterable<string | Uint8Array>;

/**
 * One request on an undici HTTP/2 pool. It monitors the request's stream, because undici 8 otherwise
 * - ends an aborted upload as if it were complete,
 * - treats a response that was reset as complete,
 * - drops the unread part of a response when trailers or a reset follow it, and
 * - does not check a streamed body against its Content-Length.
 */
export class Http2Attempt implements Handler {
  readonly options: Dispatcher.DispatchOptions;
  readonly #handler: Handler;
  #stream: ClientHttp2Stream | undefined;
  #hasEndStream = false;
  #unreadBytes = 0;
  #isOver = false;

  constructor(options: Dispatcher.DispatchOptions, handler: Handler) {
    this.#handler = handler;
    const headers = http2Headers(options.headers);
    let body: unknown = options.body;
    if (isBytes(body) && Buffer.byteLength(body) > PIECE_BYTES) {
      if (headerValue(headers, "content-length") === "")
        headers.push("content-length", String(Buffer.byteLength(body)));
      body = [body];
    }
    if (isChunks(body)) body = this.#upload(body, headerValue(headers, "content-length"));
    this.options = { ...options, headers, body: body as null };
  }

  /**
   * undici opens the stream right after this callback, in the same tick. undici invokes the callback again to retry a
   * refused stream.
   */
  onRequestStart(controller: Controller, context: unknown): void {
    subscribe(STREAM_CREATED, this.#onStream);
    queueMicrotask(() => unsubscribe(STREAM_CREATED, this.#onStream));
    this.#handler.onRequestStart?.(controller, context);
  }

  onBodySent(chunk: Buffer): void {
    if (!this.#isOver) this.#handler.onBodySent?.(chunk);
  }

  onRequestSent(): void {
    if (!this.#isOver) this.#handler.onRequestSent?.();
  }

  onResponseStarted(): void {
    this.#handler.onResponseStarted?.();
  }

  onResponseStart(controller: Controller, status: number, headers: Headers, text?: string): void {
    this.#handler.onResponseStart?.(controller, status, headers, text);
  }

  onResponseData(controller: Controller, chunk: Buffer): void {
    this.#unreadBytes -= chunk.length;
    this.#handler.onResponseData?.(controller, chunk);
  }

  onResponseEnd(controller: Controller, trailers: Headers): void {
    const why = this.#whyIncomplete();
    if (why !== undefined) {
      this.onResponseError(controller, new Error(why));
      return;
    }
    this.#isOver = true;
    // If the instance has stopped reading, the upload would wait forever for flow control credit.
    if (this.#stream?.closed === true) this.#stream.destroy();
    this.#handler.onResponseEnd?.(controller, trailers);
  }

  onResponseError(controller: Controller, error: Error): void {
    this.#isOver = true;
    unsubscribe(STREAM_CREATED, this.#onStream);
    // Abort through a signal: only Node's own AbortError sends CANCEL without first ending the stream normally.
    if (this.#stream !== undefined) addAbortSignal(AbortSignal.abort(), this.#stream);
    // Deferred, because undici is still modifying the queue that a retry may enter.
    queueMicrotask(() => this.#handler.onResponseError?.(controller, error));
  }

  #whyIncomplete(): string | undefined {
    if (this.#stream === undefined) return UNWATCHED;
    if (!this.#hasEndStream) return "the stream was closed before its end";
    return this.#unreadBytes > 0 ? UNWATCHED : undefined;
  }

  readonly #onStream = (message: unknown): void => {
    unsubscribe(STREAM_CREATED, this.#onStream);
    const { stream } = message as { stream: ClientHttp2Stream };
    this.#stream = stream;
    stream.on("error", () => undefined);
    // Keep undici's `data` listener until the attempt is over, so that it receives the buffered end of the body.
    const off = stream.off;
    stream.off = (event: string, listener: () => void) =>
      event === "data" && !this.#isOver ? stream : off.call(stream, event, listener);
    // Detect END_STREAM. Node also ends the readable side after a reset, but marks the stream closed first.
    const push = stream.push;
    stream.push = (chunk, encoding) => {
      if (chunk === null && !stream.closed && stream === this.#stream) this.#hasEndStream = true;
      if (stream === this.#stream) this.#unreadBytes += chunk?.length ?? 0;
      return push.call(stream, chunk, encoding);
    };
  };

  /** Yields the body in chunks. Stops and releases the application's stream if the instance stops reading. */
  async *#upload(chunks: Chunks, contentLength: string): AsyncGenerator<Uint8Array> {
    const expected = contentLength === "" ? undefined : Number(contentLength);
    let total = 0;
    for await (const chunk of chunks) {
      const bytes = typeof chunk === "string" ? Buffer.from(chunk) : chunk;
      total += bytes.byteLength;
      if (expected !== undefined && total > expected) break;
      for (let at = 0; at < bytes.byteLength; at += PIECE_BYTES) {
        if (this.#stream?.writable === false) return;
        yield bytes.subarray(at, at + PIECE_BYTES);
      }
    }
    if (expected !== undefined && total !== expected)
      throw new errors.RequestContentLengthMismatchError();
  }
}

function isBytes(body: unknown): body is string | Uint8Array {
  return typeof body === "string" || types.isUint8Array(body);
}

/** Matches the forms in which `OutgoingRequestBody` passes a stream: an async iterable, or its buffered chunks. */
function isChunks(body: unknown): body is Chunks {
  if (typeof body !== "object" || body === null) return false;
  return Array.isArray(body) || Symbol.asyncIterator in body;
}
