import type { HeaderChanges } from "../../routing/core/message-changes.ts";
import {
  GRPC_DEADLINE_EXCEEDED,
  grpcCodeOfNonGrpcReply,
  httpStatusOfGrpcCode,
} from "../../shared/core/grpc-status.ts";
import { formatGrpcTimeout, overflows } from "../../shared/core/grpc-timeout.ts";
import { formatAddress } from "../../shared/core/instance.ts";
import { isConnectTimeout } from "../../shared/network/connect-timeout.ts";
import { classifyConnectError, errorText } from "../../shared/network/error-text.ts";
import { decideAfterPoolWait, explainPoolFull } from "../connections/pool-wait.ts";
import { MessageCounter } from "../core/grpc-methods.ts";
import { type AttemptEndReason, isDeadlineOver } from "../core/outcome.ts";
import type { AttemptLimits, AttemptListener, ResponseHeader } from "../exchange.ts";
import { ResponseOrderValidator } from "./answer-order.ts";
import { applyHeaderBlockChanges, headerOfBlock, withHeaderBlockValue } from "./block-fields.ts";
import type { Http2Pool, StreamWaiter } from "./connection-pool.ts";
import type { Http2EndpointConnection, Http2ResponseReceiver } from "./endpoint-connection.ts";
import {
  CANCEL,
  ENHANCE_YOUR_CALM,
  http2ErrorName,
  INTERNAL_ERROR,
  NO_ERROR,
  PROTOCOL_ERROR,
  REFUSED_STREAM,
} from "./frames.ts";
import type { Http2Stream } from "./http2-stream.ts";
import { KEEPALIVE_SILENCE_MS } from "./liveness.ts";
import {
  appendHeaderBlockField,
  blockWithLoadReport,
  readLoadReportInBlock,
} from "./load-fields.ts";
import type { ResponseHeaderBlock } from "./response-block.ts";
import type { StreamAttempt, StreamExchange } from "./stream-attempt.ts";
import { grpcCodeOfReset, grpcStatusTrailers, grpcTrailersOnlyBlock } from "./stream-refusal.ts";
import { TICK_MS, ticker } from "./ticker.ts";
import type { WindowBudget } from "./window-budget.ts";

/**
 * A call that has waited this fraction of its deadline lets newer calls go first. The endpoint's agent may queue the
 * call for another quarter of its deadline.
 */
const MAX_WAIT_SHARE = 1 / 8;

const NOTHING = Buffer.alloc(0);

const WITHOUT_DEADLINE: HeaderChanges = {
  removed: new Set(["grpc-timeout"]),
  added: [],
  lines: "",
};

const PREVIOUS_ATTEMPTS = "grpc-previous-rpc-attempts";

/** What an attempt waits for: a connection, the response's head, or the rest of the response. */
type Phase = "connecting" | "asked" | "relaying" | "over";

/** One attempt to get a response over HTTP/2 from one endpoint. */
export class Http2Attempt implements StreamAttempt, StreamWaiter, Http2ResponseReceiver {
  changes: HeaderChanges | undefined;
  isSent = false;
  readonly #exchange: StreamExchange;
  readonly #pool: Http2Pool;
  readonly #limits: AttemptLimits;
  readonly #listener: AttemptListener;
  #block: Buffer = NOTHING;
  #phase: Phase = "connecting";
  #connection: Http2EndpointConnection | undefined;
  #stream: Http2Stream | undefined;
  /** The timer tick by which the response head must arrive. For gRPC, the whole call must end by then. */
  #dueTick = 0;
  #timeoutMs = 0;
  #openedBefore = 0;
  #status = 0;
  readonly #order = new ResponseOrderValidator();
  #grpcStatus: number | undefined;
  readonly #messages = new MessageCounter();
  /** The tick at which the latest part of a gRPC response arrived. */
  #dataTick = 0;

  constructor(
    exchange: StreamExchange,
    pool: Http2Pool,
    limits: AttemptLimits,
    listener: AttemptListener,
  ) {
    this.#exchange = exchange;
    this.#pool = pool;
    this.#limits = limits;
    this.#listener = listener;
  }

  get isSending(): boolean {
    return this.#stream !== undefined;
  }

  get budget(): WindowBudget {
    return this.#exchange.client.budget;
  }

  get maxSilenceMs(): number {
    const { isUsed } = this.#exchange.client.keepalive;
    return isUsed ? KEEPALIVE_SILENCE_MS : this.#limits.idleTimeoutMs;
  }

  /** @param block the request's header block, prepared for this endpoint. */
  start(block: Buffer, timeoutMs: number): void {
    this.#block = block;
    this.#timeoutMs = timeoutMs;
    this.#dueTick = ticker.after(timeoutMs);
    const connection = this.#pool.take(this, this.#limits);
    if (connection !== undefined) this.connected(connection);
    else this.#awaitConnection();
  }

  #awaitConnection(): void {
    this.#openedBefore = this.#pool.openedCount;
    const connectTick = ticker.after(this.#limits.connectTimeoutMs);
    this.#exchange.stream.timeOutAt(Math.min(this.#dueTick, connectTick));
  }

  #connectOverdue(): void {
    const limits = this.#limits;
    const hasTime = ticker.now < this.#dueTick;
    const next = decideAfterPoolWait(
      this.#pool,
      limits,
      this.#listener,
      this.#openedBefore,
      hasTime,
    );
    if (next === "wait") this.#awaitConnection();
    else if (next === "pool-full") this.foundNoRoom();
    else {
      this.#listener.connectTimedOut?.();
      this.#end(next, 0, `no connection within ${limits.connectTimeoutMs} ms`);
    }
  }

  connected(connection: Http2EndpointConnection): void {
    const exchange = this.#exchange;
    this.#phase = "asked";
    const fault = connection.headFault(this.#block);
    if (fault !== "") {
      this.#end("too-large", 0, fault);
      return;
    }
    this.#connection = connection;
    this.isSent = true;
    exchange.stream.timeOutAt(this.#dueTick);
    const block = exchange.traffic === "grpc" ? this.#headOfCall() : this.#block;
    this.#stream = connection.openRequestStream(block, !exchange.hasBody, this);
    exchange.replay();
  }

  /** Returns the head with the time that is left until the deadline, and with the number of earlier attempts. */
  #headOfCall(): Buffer {
    const { elapsedMs, deadlineMs, request } = this.#exchange;
    const { previousAttempts = 0 } = this.#listener;
    let block = this.#block;
    // The client and this process still enforce a deadline that the server is not told.
    if (overflows(deadlineMs)) block = applyHeaderBlockChanges(block, WITHOUT_DEADLINE);
    else if (elapsedMs >= 1 || deadlineMs < request.timeoutMs)
      block = withHeaderBlockValue(
        block,
        "grpc-timeout",
        formatGrpcTimeout(deadlineMs - elapsedMs),
      );
    if (previousAttempts === 0) return block;
    // The client may have retried the call itself. Source: gRFC A6, Exposed Retry Metadata.
    const ofClient = Number.parseInt(request.header(PREVIOUS_ATTEMPTS), 10) || 0;
    return withHeaderBlockValue(block, PREVIOUS_ATTEMPTS, String(ofClient + previousAttempts));
  }

  yieldsToNewer(): boolean {
    const exchange = this.#exchange;
    if (exchange.elapsedMs <= exchange.deadlineMs * MAX_WAIT_SHARE) return false;
    exchange.isDelayed = true;
    return true;
  }

  reconsider(): void {
    if (this.#phase === "connecting" && this.#listener.mustLeaveQueue?.()) this.foundNoRoom();
  }

  foundNoRoom(): void {
    this.#end("pool-full", 0, explainPoolFull(this.#pool, this.#limits));
  }

  connectFailed(error: Error): void {
    if (this.#phase === "connecting" && isConnectTimeout(error)) this.#listener.connectTimedOut?.();
    this.#end(classifyConnectError(error), 0, errorText(error));
  }

  upload(bytes: Buffer, from: number, to: number, isEnd: boolean): void {
    this.#stream?.data(bytes, from, to, isEnd);
    if (isEnd) this.#awaitHead();
  }

  uploadTrailers(block: Buffer): void {
    this.#stream?.headers(block, true);
    this.#awaitHead();
  }

  credit(byteCount: number): void {
    this.#stream?.credit(byteCount);
    if (this.#phase === "relaying" && this.#exchange.stream.hasQueuedData) this.#moved();
  }

  answered(block: ResponseHeaderBlock, isEnd: boolean): void {
    const { stream, method, request } = this.#exchange;
    const fault = this.#order.headers(block, isEnd, method);
    if (fault !== "") {
      this.#fail("protocol-error", fault);
      return;
    }
    const isHead = this.#phase === "asked" && this.#order.hasHead;
    if (isHead && this.#isDropped(block)) {
      this.#end("refused", 0, "a rule retries its status");
      return;
    }
    if (isHead) this.#begin(block);
    this.#grpcStatus = block.grpcStatus ?? this.#grpcStatus;
    if (block.loadReport !== "" || block.grpcReport !== "") this.#readReport(block);
    const bytes = blockWithLoadReport(block, isEnd, this.#resultStatus, request, this.#listener);
    // This follows the load report, which must still count the request as in flight.
    if (isHead && !isEnd) this.#streamBegan();
    stream.headers(isHead ? this.#changedHead(bytes) : bytes, isEnd, !this.#order.hasHead);
    if (isEnd) this.#finish();
  }

  #changedHead(head: Buffer): Buffer {
    const { added } = this.#exchange;
    let bytes = this.changes === undefined ? head : applyHeaderBlockChanges(head, this.changes);
    if (added === undefined) return bytes;
    for (const value of added.values) bytes = appendHeaderBlockField(bytes, added.name, value);
    return bytes;
  }

  /** Whether a retry rule discards the response. A head has a gRPC status only if the call failed without a message. */
  #isDropped({ status, grpcStatus, refusedBy, isOfAgent, bytes }: ResponseHeaderBlock): boolean {
    if (isOfAgent || refusedBy !== "") this.#listener.refusedBy?.(refusedBy);
    const result = grpcStatus === undefined ? status : httpStatusOfGrpcCode(grpcStatus);
    if (result < 400) return false;
    const isCall = this.#exchange.traffic === "grpc";
    const code = grpcStatus ?? (isCall ? grpcCodeOfNonGrpcReply(status) : undefined);
    return this.#drops(result, headerOfBlock(bytes), code);
  }

  #drops(
    status: number,
    header: ResponseHeader | undefined,
    grpcCode: number | undefined,
  ): boolean {
    if (this.#listener.dropsResponse?.(status, header, grpcCode) !== true) return false;
    // The attempt's span names the code.
    this.#exchange.grpcStatus = grpcCode;
    return true;
  }

  #readReport(block: ResponseHeaderBlock): void {
    const report = readLoadReportInBlock(block);
    if (report !== undefined) this.#listener.reported(report);
  }

  data(bytes: Buffer, from: number, to: number, isEnd: boolean): void {
    const fault = this.#order.data(to - from, isEnd);
    if (fault !== "") {
      this.#fail("protocol-error", fault);
      return;
    }
    if (this.#exchange.traffic === "grpc") this.#countMessages(bytes, from, to);
    this.#exchange.stream.data(bytes, from, to, isEnd);
    if (isEnd) this.#finish();
    else this.#moved();
  }

  reset(code: number): void {
    // The endpoint buffers too much for this connection's slow clients, so open new streams on another connection.
    if (code === ENHANCE_YOUR_CALM) this.#connection?.leave();
    const detail = `it reset the stream with ${http2ErrorName(code)}`;
    if (code === REFUSED_STREAM) this.#fail("refused", "it refused the stream");
    else if (this.#exchange.traffic === "grpc") this.#endCall(code, detail);
    // Some clients would mistake a reset with NO_ERROR for a complete response.
    else this.#fail("reset", detail, code === NO_ERROR ? INTERNAL_ERROR : code);
  }

  /** Ends a gRPC call that the endpoint reset, with the status that gRPC assigns to the reset code. */
  #endCall(code: number, detail: string): void {
    const { stream, deadlineMs, elapsedMs } = this.#exchange;
    const isLate = code === CANCEL && isDeadlineOver(deadlineMs, elapsedMs);
    const status = isLate ? GRPC_DEADLINE_EXCEEDED : grpcCodeOfReset(code);
    const { address, port } = this.#pool.target;
    const message = `The endpoint at ${formatAddress(address, port)} ended the call: ${detail}.`;
    const hasHead = this.#phase === "relaying";
    if (!hasHead && this.#drops(0, undefined, status)) {
      this.#end("refused", 0, "a rule retries its status");
      return;
    }
    stream.headers(
      hasHead ? grpcStatusTrailers(status, message) : grpcTrailersOnlyBlock(status, "UR", message),
      true,
    );
    this.#grpcStatus = status;
    this.#finish();
  }

  lost(detail: string, isRefused: boolean): void {
    this.#fail(isRefused ? "refused" : "reset", detail);
  }

  /** Called when the endpoint has accepted `byteCount` more bytes of the request body. */
  sent(byteCount: number): void {
    this.#exchange.uploaded(byteCount);
    this.#awaitHead();
  }

  clientLeft(detail: string): void {
    // The call was still queued in this process, so the endpoint never received it.
    if (this.#phase === "connecting" && this.#pool.isConnected) this.#exchange.isDelayed = true;
    this.#end("client-gone", this.#status, detail);
  }

  bodyTooLarge(): void {
    if (this.#phase === "relaying")
      this.#breakOff(413, "client-gone", "the request's body exceeds maxBody");
    else this.#end("body-too-large", 0, "it exceeds maxBody");
  }

  overdue(): void {
    switch (this.#phase) {
      case "connecting":
        this.#connectOverdue();
        return;
      case "asked":
        this.#headOverdue();
        return;
      case "relaying":
        if (this.#exchange.traffic === "grpc")
          this.#fail("timed-out", "the call's deadline passed");
        else this.#stalled();
        return;
      case "over":
    }
  }

  /** Restarts the response timeout once the endpoint has received the whole body. */
  #awaitHead(): void {
    const { traffic, isUploaded, stream } = this.#exchange;
    if (traffic === "grpc" || !isUploaded || this.#phase !== "asked") return;
    if (this.#stream?.hasQueuedData === false) stream.timeOutAt(ticker.after(this.#timeoutMs));
  }

  /** The response timeout is extended during an upload, except for gRPC, whose deadline covers the whole call. */
  #headOverdue(): void {
    const { traffic, isUploaded, pace, stream } = this.#exchange;
    const hasQueuedData = this.#stream?.hasQueuedData === true;
    if (traffic !== "grpc" && (!isUploaded || hasQueuedData)) {
      if (pace.isMoving(this.#timeoutMs)) {
        stream.timeOutAt(ticker.after(this.#timeoutMs));
        return;
      }
      if (!hasQueuedData) {
        this.#fail("client-slow", "the request's body did not arrive in time");
        return;
      }
    }
    // The endpoint's machine may be down, so other requests should avoid this connection.
    if (this.#stream !== undefined) this.#connection?.doubt(this.#stream);
    this.#fail("timed-out", "no response in time");
  }

  /** Handles an idle timeout, caused by a client that does not read or an endpoint that does not send. */
  #stalled(): void {
    const end = this.#exchange.stream.hasQueuedData ? "client-gone" : "truncated";
    this.#breakOff(503, end, `nothing moved for ${this.#limits.idleTimeoutMs} ms`);
  }

  #begin({ status, contentLength }: ResponseHeaderBlock): void {
    this.#exchange.hasLength = contentLength > 0 && Number.isFinite(contentLength);
    this.#phase = "relaying";
    this.#status = status;
    this.#exchange.forgetBody();
  }

  #streamBegan(): void {
    this.#listener.responseBegan();
    this.#moved();
  }

  /** Restarts the idle timeout. gRPC calls have none, because they may be silent until their deadline. */
  #moved(): void {
    const { traffic, stream } = this.#exchange;
    if (traffic !== "grpc") stream.timeOutAt(ticker.after(this.#limits.idleTimeoutMs));
  }

  get #grpcCode(): number {
    return this.#grpcStatus ?? grpcCodeOfNonGrpcReply(this.#status);
  }

  /** The effective HTTP status. gRPC calls fail with HTTP 200, so their gRPC status is converted instead. */
  get #resultStatus(): number {
    return this.#exchange.traffic === "grpc" ? httpStatusOfGrpcCode(this.#grpcCode) : this.#status;
  }

  #finish(): void {
    this.#exchange.grpcStatus = this.#grpcCode;
    this.#exchange.webStatus = this.#grpcStatus;
    this.#end("responded", this.#resultStatus, "");
  }

  /** Fails the attempt. If the client has received part of the response, its stream is aborted. */
  #fail(end: AttemptEndReason, detail: string, code = INTERNAL_ERROR): void {
    if (this.#phase !== "relaying") {
      this.#end(end, 0, detail);
      return;
    }
    this.#breakOff(end === "timed-out" ? 504 : 503, "truncated", detail, code);
  }

  #breakOff(status: number, end: AttemptEndReason, detail: string, code = INTERNAL_ERROR): void {
    const message = `${status}: the endpoint's answer broke off: ${detail}.`;
    this.#exchange.breakOff(status, message, code);
    this.#end(end, this.#status, detail);
  }

  /**
   * Lowers the pool's stream limit after a missed deadline. An overloaded agent cannot shed calls that it has not yet
   * read from its sockets.
   */
  #lowerLimitIfLate(): void {
    const { deadlineMs, elapsedMs } = this.#exchange;
    if (isDeadlineOver(deadlineMs, elapsedMs)) this.#pool.lowerStreamLimit();
  }

  #countMessages(bytes: Buffer, from: number, to: number): void {
    const before = this.#messages.count;
    this.#messages.add(bytes, from, to);
    this.#dataTick = ticker.now;
    // A stream may last for days, so its end would be too late.
    if (before < 2 && this.#messages.count >= 2) this.#learnMethod();
  }

  #learnMethod(): void {
    const quietMs = (ticker.now - this.#dataTick) * TICK_MS;
    this.#exchange.learnMethod(this.#messages.count, quietMs, this.#grpcStatus === 0);
  }

  /** Ends the attempt. Later events have no effect. */
  #end(end: AttemptEndReason, status: number, detail: string): void {
    if (this.#phase === "over") return;
    if (this.#phase === "connecting") this.#pool.forget(this);
    this.#phase = "over";
    const stream = this.#stream;
    this.#stream = undefined;
    // Clear the timeout, unless the client's stream still needs it for queued response data.
    if (!this.#exchange.stream.hasQueuedData)
      this.#exchange.stream.timeOutAt(Number.POSITIVE_INFINITY);
    if (stream !== undefined && this.#pool.whyLimited !== undefined) this.#lowerLimitIfLate();
    if (this.#exchange.traffic === "grpc") this.#learnMethod();
    stream?.abandon(end === "protocol-error" ? PROTOCOL_ERROR : CANCEL);
    this.#listener.attemptEnded(end, status, detail);
  }
}
