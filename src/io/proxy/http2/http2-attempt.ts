import { grpcCodeOfAnswer, httpStatusOf } from "../../../core/resilience/grpc-status.ts";
import type { AttemptEnd } from "../../../core/resilience/outcome.ts";
import type { AttemptLimits, AttemptListener } from "../../../ports/exchange.ts";
import { errorText } from "../../error-text.ts";
import { AnswerOrder } from "./answer-order.ts";
import type { Http2Pool, StreamWaiter } from "./connection-pool.ts";
import type { AnswerUser, Http2EndpointConnection } from "./endpoint-connection.ts";
import { CANCEL, ENHANCE_YOUR_CALM, NO_ERROR, PROTOCOL_ERROR, REFUSED_STREAM } from "./frames.ts";
import type { Http2Stream } from "./http2-stream.ts";
import { reportIn, withField, withReport } from "./load-fields.ts";
import type { ResponseBlock } from "./response-block.ts";
import type { StreamExchange } from "./stream-attempt.ts";
import { ticker } from "./ticker.ts";

/** What an attempt waits for: a connection, the response's head, or the rest of the response. */
type Phase = "connecting" | "asked" | "relaying" | "over";

/** One attempt to get a response over HTTP/2 from one endpoint. */
export class Http2Attempt implements StreamWaiter, AnswerUser {
  readonly #exchange: StreamExchange;
  readonly #pool: Http2Pool;
  readonly #limits: AttemptLimits;
  readonly #listener: AttemptListener;
  #block: Buffer = Buffer.alloc(0);
  #phase: Phase = "connecting";
  #connection: Http2EndpointConnection | undefined;
  #stream: Http2Stream | undefined;
  /** The tick at which the response's head is overdue; for gRPC, the complete call. */
  #dueTick = 0;
  #timeoutMs = 0;
  #status = 0;
  readonly #order = new AnswerOrder();
  #grpcStatus: number | undefined;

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

  /** Whether the client's body is being sent to the endpoint. */
  get isSending(): boolean {
    return this.#stream !== undefined;
  }

  /** @param block the request's head for this endpoint. */
  start(block: Buffer, timeoutMs: number): void {
    this.#block = block;
    this.#timeoutMs = timeoutMs;
    this.#dueTick = ticker.after(timeoutMs);
    const connection = this.#pool.take(this, this.#limits);
    if (connection !== undefined) this.connected(connection);
    else
      this.#exchange.stream.dueTick = Math.min(
        this.#dueTick,
        ticker.after(this.#limits.connectTimeoutMs),
      );
  }

  connected(connection: Http2EndpointConnection): void {
    const exchange = this.#exchange;
    this.#phase = "asked";
    this.#connection = connection;
    exchange.stream.dueTick = this.#dueTick;
    this.#stream = connection.ask(this.#block, exchange.isUploaded && !exchange.hasKept, this);
    exchange.uploadTo(this.#stream);
  }

  connectFailed(error: Error): void {
    this.#end("connect-failed", 0, errorText(error));
  }

  /** The client has sent more of its body. @param bytes are borrowed: copy what you keep. */
  upload(bytes: Buffer, from: number, to: number, isEnd: boolean): void {
    this.#stream?.data(bytes, from, to, isEnd);
  }

  /** The client has read this many bytes of the response. */
  credit(byteCount: number): void {
    this.#stream?.credit(byteCount);
  }

  answered(block: ResponseBlock, isEnd: boolean): void {
    const { stream, method, request, added } = this.#exchange;
    const fault = this.#order.headers(block, isEnd, method);
    if (fault !== "") {
      this.#fail("protocol-error", fault);
      return;
    }
    const isHead = this.#phase === "asked" && this.#order.hasHead;
    if (isHead) this.#begin(block.status, isEnd);
    this.#grpcStatus = block.grpcStatus ?? this.#grpcStatus;
    if (block.loadReport !== "" || block.grpcReport !== "") this.#readReport(block);
    let bytes = withReport(block, isEnd, this.#resultStatus, request, this.#listener);
    if (isHead && added !== undefined) {
      for (const value of added.values) bytes = withField(bytes, added.name, value);
    }
    stream.headers(bytes, isEnd);
    if (isEnd) this.#finish();
  }

  #readReport(block: ResponseBlock): void {
    const report = reportIn(block);
    if (report !== undefined) this.#listener.reported(report);
  }

  data(bytes: Buffer, from: number, to: number, isEnd: boolean): void {
    const fault = this.#order.data(to - from, isEnd);
    if (fault !== "") {
      this.#fail("protocol-error", fault);
      return;
    }
    this.#exchange.stream.data(bytes, from, to, isEnd);
    if (isEnd) this.#finish();
    else this.#moved();
  }

  reset(code: number): void {
    // The endpoint buffers too much for slow clients on this connection, so new streams use another one.
    if (code === ENHANCE_YOUR_CALM) this.#connection?.leave();
    if (code === REFUSED_STREAM) this.#fail("refused", "it refused the stream");
    else this.#fail("reset", `it reset the stream with error ${code}`);
  }

  lost(detail: string, isRefused: boolean): void {
    this.#fail(isRefused ? "refused" : "reset", detail);
  }

  /** The endpoint has accepted this many bytes of the request's body. */
  sent(byteCount: number): void {
    this.#exchange.uploaded(byteCount);
  }

  clientLeft(detail: string): void {
    this.#end("client-gone", this.#status, detail);
  }

  /** The timeout of the current phase has passed. */
  overdue(): void {
    const { connectTimeoutMs } = this.#limits;
    switch (this.#phase) {
      case "connecting":
        if (this.#pool.isFull(this.#limits)) {
          this.#end(
            "pool-full",
            0,
            "all connections to it are in use (pool.maxConnectionsPerEndpoint)",
          );
        } else this.#end("connect-failed", 0, `no connection within ${connectTimeoutMs} ms`);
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

  /** No response is due while the client sends its body, except for gRPC, whose deadlines cover the whole call. */
  #headOverdue(): void {
    const { traffic, isUploaded, pace, stream } = this.#exchange;
    if (traffic !== "grpc" && !isUploaded) {
      if (pace.isMoving(this.#timeoutMs)) {
        stream.dueTick = ticker.after(this.#timeoutMs);
        return;
      }
      if (this.#stream?.isHolding !== true) {
        this.#fail("client-slow", "the request's body did not arrive in time");
        return;
      }
    }
    // The endpoint's machine may be gone, so other requests should not wait for this connection.
    if (this.#stream !== undefined) this.#connection?.doubt(this.#stream);
    this.#fail("timed-out", "no response in time");
  }

  /** Idle timeout: either the client does not read, or the endpoint does not send. */
  #stalled(): void {
    const end = this.#exchange.stream.isHolding ? "client-gone" : "truncated";
    this.#breakOff(503, end, `nothing moved for ${this.#limits.idleTimeoutMs} ms`);
  }

  #begin(status: number, isEnd: boolean): void {
    this.#phase = "relaying";
    this.#status = status;
    this.#exchange.forgetBody();
    if (isEnd) return;
    this.#listener.responseBegan();
    this.#moved();
  }

  /** Restarts the idle timeout. gRPC calls have none, because they may be silent until their deadline. */
  #moved(): void {
    const { traffic, stream } = this.#exchange;
    if (traffic !== "grpc") stream.dueTick = ticker.after(this.#limits.idleTimeoutMs);
  }

  get #grpcCode(): number {
    return this.#grpcStatus ?? grpcCodeOfAnswer(this.#status);
  }

  /** gRPC calls fail under an HTTP status of 200, so their own status counts. */
  get #resultStatus(): number {
    return this.#exchange.traffic === "grpc" ? httpStatusOf(this.#grpcCode) : this.#status;
  }

  #finish(): void {
    this.#exchange.grpcStatus = this.#grpcCode;
    this.#end("responded", this.#resultStatus, "");
  }

  /** Ends the attempt. A response that the client has received in part is broken off. */
  #fail(end: AttemptEnd, detail: string): void {
    if (this.#phase !== "relaying") {
      this.#end(end, 0, detail);
      return;
    }
    this.#breakOff(end === "timed-out" ? 504 : 503, "truncated", detail);
  }

  #breakOff(status: number, end: AttemptEnd, detail: string): void {
    this.#exchange.breakOff(status, `${status}: the endpoint's answer broke off: ${detail}.`);
    this.#end(end, this.#status, detail);
  }

  /** Ends the attempt. Later events have no effect. */
  #end(end: AttemptEnd, status: number, detail: string): void {
    if (this.#phase === "over") return;
    if (this.#phase === "connecting") this.#pool.forget(this);
    this.#phase = "over";
    const stream = this.#stream;
    this.#stream = undefined;
    // A stream that still holds a part of the response has its own timeout.
    if (!this.#exchange.stream.isHolding) this.#exchange.stream.dueTick = Number.POSITIVE_INFINITY;
    if (stream !== undefined) endStream(stream, end);
    this.#listener.attemptEnded(end, status, detail);
  }
}

function endStream(stream: Http2Stream, end: AttemptEnd): void {
  if (end !== "responded") stream.reset(end === "protocol-error" ? PROTOCOL_ERROR : CANCEL);
  // The rest of the request is no longer needed.
  else if (stream.isSending) stream.reset(NO_ERROR);
}
