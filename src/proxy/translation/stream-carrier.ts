import type { AttemptTarget } from "../../shared/core/attempt-target.ts";
import {
  type ConnectionUser,
  type RequestCarrier,
  RequestNotStartedError,
} from "../connections/endpoint-connection.ts";
import { ResponseOrderValidator } from "../http2/answer-order.ts";
import type {
  Http2EndpointConnection,
  Http2ResponseReceiver,
} from "../http2/endpoint-connection.ts";
import { CANCEL, ENHANCE_YOUR_CALM, http2ErrorName, REFUSED_STREAM } from "../http2/frames.ts";
import type { Http2Stream } from "../http2/http2-stream.ts";
import { encodeResponseBlock, type ResponseHeaderBlock } from "../http2/response-block.ts";
import { agentBudget } from "../http2/window-budget.ts";
import { parseEndToEndHeaders } from "./http1-response-translator.ts";
import { encodeBodyChunk, encodeLastChunk } from "./http1-text.ts";
import { type TranslatedRequest, translateRequest } from "./request-writer.ts";
import { translateHead, webSocketUpgradeHead } from "./response-writer.ts";
import { StreamBodyBuffer } from "./stream-body-buffer.ts";

/**
 * How long a stream may be idle after the client's half-close, which HTTP/2 cannot forward. An active stream needs no
 * timeout, because a write detects a disconnected client.
 */
const HALF_CLOSED_SILENCE_MS = 2_000;

const NOTHING = Buffer.alloc(0);

/** Sends an HTTP/1.1 request to an HTTP/2 endpoint. Presents the stream to the HTTP/1.1 relay as an endpoint connection. */
export class StreamCarrier implements RequestCarrier, Http2ResponseReceiver {
  user: ConnectionUser | undefined;
  /** No per-client budget is needed: an HTTP/1.1 connection has one stream at a time, bounded by the maximum window. */
  readonly budget = agentBudget;
  /** The HTTP/1.1 relay has timeouts of its own. */
  readonly maxSilenceMs = Number.POSITIVE_INFINITY;
  readonly #connection: Http2EndpointConnection;
  readonly #target: AttemptTarget;
  #stream: Http2Stream | undefined;
  #request: TranslatedRequest | undefined;
  readonly #order = new ResponseOrderValidator();
  readonly #backlog = new StreamBodyBuffer(this.budget, {
    write: (part) => this.#pass(this.#isChunked ? encodeBodyChunk(part) : part),
    credit: (byteCount) => this.#stream?.credit(byteCount),
  });
  #isChunked = false;
  #isWebSocket = false;
  /**
   * The last bytes of the response, held until the endpoint ends the stream, because the relay stops listening after a
   * complete response.
   */
  #lastPiece: Buffer | undefined;
  #hasEnded = false;
  #halfClose: NodeJS.Timeout | undefined;

  constructor(connection: Http2EndpointConnection, target: AttemptTarget) {
    this.#connection = connection;
    this.#target = target;
  }

  write(head: string, body: Buffer): boolean {
    this.#request ??= this.#ask(
      translateRequest(head, this.#target.tls?.kind === "backend" ? "https" : "http"),
    );
    if (body.length > 0) this.#upload(this.#request, Buffer.from(body));
    return this.#stream?.hasQueuedData !== true;
  }

  end(): void {
    if (this.#isWebSocket) {
      this.#stream?.data(NOTHING, 0, 0, true);
      this.#closeWebSocket();
      return;
    }
    this.#halfClose ??= setTimeout(() => {
      if (this.#backlog.isPaused) this.#halfClose?.refresh();
      else this.user?.closed(undefined);
    }, HALF_CLOSED_SILENCE_MS);
  }

  resume(): void {
    this.#backlog.resume();
  }

  doubt(): void {
    if (this.#stream !== undefined) this.#connection.doubt(this.#stream);
  }

  destroy(): void {
    this.user = undefined;
    clearTimeout(this.#halfClose);
    this.#backlog.clear();
    this.#stream?.abandon(CANCEL);
  }

  answered(block: ResponseHeaderBlock, isEnd: boolean): void {
    const isHead = !this.#order.hasHead;
    if (!this.#accepts(this.#order.headers(block, isEnd, this.#request?.method ?? ""), isEnd))
      return;
    if (isHead) this.#passHead(block);
    if (isEnd) this.#backlog.end(() => this.#finish(isHead ? undefined : block.bytes));
  }

  data(bytes: Buffer, from: number, to: number, isEnd: boolean): void {
    if (!this.#accepts(this.#order.data(to - from, isEnd), isEnd)) return;
    this.#backlog.add(bytes, from, to);
    if (isEnd) this.#backlog.end(() => this.#finish(undefined));
  }

  reset(code: number): void {
    // The endpoint buffers too much for slow clients on this connection, so the next request uses another one.
    if (code === ENHANCE_YOUR_CALM) this.#connection.leave();
    this.lost(`it reset the stream with ${http2ErrorName(code)}`, code === REFUSED_STREAM);
  }

  lost(detail: string, isRefused: boolean): void {
    if (!this.#hasEnded) {
      this.#close(isRefused ? new RequestNotStartedError(detail, "refused") : new Error(detail));
      return;
    }
    // The response is complete, so the reset only discards the rest of the request.
    this.user?.drained();
    this.#closeWebSocket();
  }

  sent(): void {
    if (this.#stream?.hasQueuedData !== false) return;
    this.user?.drained();
    // Deferred, because if these were the stream's last bytes, it closes only after this call returns.
    if (this.#isWebSocket && this.#hasEnded) queueMicrotask(() => this.#closeWebSocket());
  }

  overdue(): void {}

  #ask(request: TranslatedRequest): TranslatedRequest {
    const fault = this.#connection.headFault(request.block);
    if (fault === "")
      this.#stream = this.#connection.openRequestStream(request.block, request.body.isDone, this);
    // Report the failure asynchronously, as a socket does for a write.
    else queueMicrotask(() => this.#close(new RequestNotStartedError(fault, "too-large")));
    return request;
  }

  #upload({ body, isGrpc }: TranslatedRequest, bytes: Buffer): void {
    const runs: number[] = [];
    const end = body.take(bytes, 0, runs);
    if (body.kind !== "chunked") runs.push(0, end);
    // gRPC servers treat request trailers as a protocol error, and some close the connection.
    const hasTrailers =
      body.isDone && body.trailers !== "" && !isGrpc && !(this.#target.protocol === "grpc");
    const endsWithData = body.isDone && !hasTrailers;
    for (let i = 0; i < runs.length; i += 2) {
      const isLast = endsWithData && i + 2 === runs.length;
      this.#stream?.data(bytes, runs[i] ?? 0, runs[i + 1] ?? 0, isLast);
    }
    if (endsWithData && runs.length === 0) this.#stream?.data(NOTHING, 0, 0, true);
    if (hasTrailers)
      this.#stream?.headers(encodeResponseBlock(parseEndToEndHeaders(body.trailers)), true);
  }

  /**
   * Closes this carrier if the latest part of the response has a protocol error.
   * @param fault the error, or `""` if there is none
   * @returns `false` if the carrier was closed
   */
  #accepts(fault: string, isEnd: boolean): boolean {
    if (fault === "") this.#hasEnded = isEnd;
    else this.#close(new Error(fault));
    return fault === "";
  }

  #passHead(block: ResponseHeaderBlock): void {
    const { hasHead, isWhole } = this.#order;
    const key = this.#request?.webSocketKey;
    if (key !== undefined && hasHead && block.status < 300) {
      this.#isWebSocket = true;
      this.#pass(webSocketUpgradeHead(block, key));
      return;
    }
    const { bytes, isChunked } = translateHead(block, hasHead && !isWhole, this.#hasEnded);
    this.#isChunked = isChunked;
    this.#pass(bytes);
  }

  /** Passes response bytes to the HTTP/1.1 relay. @returns `false` if the sender should pause */
  #pass(bytes: Buffer): boolean {
    this.#halfClose?.refresh();
    if (this.#hasEnded || !this.#order.isWhole || !this.#backlog.isEmpty)
      return this.user?.received(bytes) ?? true;
    this.#lastPiece = Buffer.from(bytes);
    return true;
  }

  #finish(trailers: Buffer | undefined): void {
    if (this.#lastPiece !== undefined) this.#pass(this.#lastPiece);
    if (this.#isChunked) this.#pass(encodeLastChunk(trailers));
    // Only a WebSocket ends with its response. Other connections stay open for the rest of the request body.
    if (!this.#isWebSocket) return;
    this.user?.endpointEnded();
    // Deferred, because if the client has already ended its side, the stream closes only after this call returns.
    queueMicrotask(() => this.#closeWebSocket());
  }

  /** Closes a WebSocket once both sides have ended it and the client has received all data. */
  #closeWebSocket(): void {
    if (this.#isWebSocket && this.#stream?.isClosed === true && this.#backlog.isEmpty)
      this.#close(undefined);
  }

  #close(error: Error | undefined): void {
    const { user } = this;
    this.destroy();
    user?.closed(error);
  }
}
