import { readOrcaReport } from "../../balancing/core/orca-report.ts";
import { isConnectTimeout } from "../../shared/network/connect-timeout.ts";
import { classifyConnectError, errorText } from "../../shared/network/error-text.ts";
import { BROKEN_ERROR_TEXT, NOT_SENT_ERROR_TEXT } from "../../shared/network/forwarded-failure.ts";
import type { ConnectionMeter } from "../../telemetry/core/connection-meter.ts";
import {
  type ConnectionUser,
  type RequestCarrier,
  RequestNotStartedError,
} from "../connections/endpoint-connection.ts";
import { decideAfterPoolWait, explainPoolFull } from "../connections/pool-wait.ts";
import type { AttemptEndReason } from "../core/outcome.ts";
import type { AttemptLimits, AttemptListener } from "../exchange.ts";
import type { RequestHead } from "../http1-parser/request-head.ts";
import { IDEMPOTENT_METHODS } from "../request/failures.ts";
import type { ConnectionWaiter, Http1ConnectionSource } from "./connection-pool.ts";
import type { Http1ExchangeClient } from "./exchange-client.ts";
import { loadReportHeaderLine, withoutReportRequest } from "./own-report.ts";
import type { RequestUpload } from "./request-upload.ts";
import { ResponseRelay } from "./response-relay.ts";

/** How long a short, incomplete response is buffered, so that the request can be retried if the response fails. */
const HOLD_MS = 20;

/**
 * The phases of an attempt. In order, they wait for a connection, the response head, the rest of a short response, the
 * rest of a long response, and the rest of an upload that outlasts the response.
 */
type Phase = "connecting" | "asked" | "held" | "relaying" | "uploading" | "over";

/** The state that all attempts of one exchange share. */
export interface AttemptContext {
  readonly client: Http1ExchangeClient;
  readonly head: RequestHead;
  readonly upload: RequestUpload;
  /** Whether the client has half-closed. The half-close is forwarded to the endpoint. */
  readonly isHalfClosed: boolean;
  readonly hasLeft: boolean;
  isSent: boolean;
  /** Header lines that the agent adds to the final response. */
  readonly addedLines: string;
  /** Lets the source of the body, which is the client or a buffer, send more. */
  resumeUpload(): void;
  /** Called when both the request and the response are complete. */
  answered(): void;
  /** The endpoint accepted an upgrade to another protocol. */
  switched(connection: RequestCarrier, meter: ConnectionMeter): void;
}

/** One attempt to get a response from one endpoint. */
export class Http1Attempt implements ConnectionWaiter, ConnectionUser {
  readonly response: ResponseRelay;
  readonly #context: AttemptContext;
  readonly #pool: Http1ConnectionSource;
  readonly #limits: AttemptLimits;
  readonly #listener: AttemptListener;
  /** The request's head, as sent to this endpoint. */
  readonly #headText: string;
  #timeoutMs: number;
  #phase: Phase = "connecting";
  #connection: RequestCarrier | undefined;
  #waitsSinceMs = 0;
  #openedBefore = 0;

  constructor(
    context: AttemptContext,
    pool: Http1ConnectionSource,
    limits: AttemptLimits,
    headText: string,
    timeoutMs: number,
    listener: AttemptListener,
  ) {
    const { head, client } = context;
    const ownReport = head.asksForReport ? listener.ownReport : undefined;
    const request = ownReport === undefined ? head : withoutReportRequest(head);
    const addedLines = (status: number) =>
      context.addedLines + (ownReport ? loadReportHeaderLine(ownReport(status)) : "");
    this.response = new ResponseRelay(request, client, addedLines);
    this.response.listener = listener;
    this.#context = context;
    this.#pool = pool;
    this.#limits = limits;
    this.#headText = headText;
    this.#timeoutMs = timeoutMs;
    this.#listener = listener;
  }

  start(): void {
    const connection = this.#pool.take(this, this.#limits);
    if (connection === undefined) this.#awaitConnection();
    else this.#ask(connection);
  }

  #awaitConnection(): void {
    this.#waitsSinceMs = performance.now();
    this.#openedBefore = this.#pool.openedCount;
    this.#enter("connecting", Math.min(this.#timeoutMs, this.#limits.connectTimeoutMs));
  }

  connected(connection: RequestCarrier): void {
    // A destroyed client socket emits `close` only later.
    if (this.#context.hasLeft) {
      this.#connection = connection;
      this.clientClosed();
      return;
    }
    const elapsedMs = performance.now() - this.#waitsSinceMs;
    const usedMs = Math.min(elapsedMs, this.#context.client.timer.begunMs);
    this.#timeoutMs = Math.max(1, this.#timeoutMs - usedMs);
    this.#ask(connection);
  }

  get isUnrepeatable(): boolean {
    return !IDEMPOTENT_METHODS.has(this.#context.head.method);
  }

  connectFailed(error: Error): void {
    if (this.#phase === "connecting" && isConnectTimeout(error)) this.#listener.connectTimedOut?.();
    this.fail(classifyConnectError(error), errorText(error));
  }

  reconsider(): void {
    if (this.#phase === "connecting" && this.#listener.mustLeaveQueue?.()) this.foundNoRoom();
  }

  foundNoRoom(): void {
    this.fail("pool-full", explainPoolFull(this.#pool, this.#limits));
  }

  received(bytes: Buffer): boolean {
    const { client, upload } = this.#context;
    if (this.#phase === "uploading") {
      // The response is complete, so further bytes from the endpoint are unexpected.
      this.#finish();
      return true;
    }
    this.response.isRequestOpen = !upload.isComplete;
    const { status } = this.response;
    this.response.received(bytes);
    if (status === 0 && this.response.loadReport !== "") this.#readReport();
    this.#follow();
    return this.#phase === "over" || !client.isBlocked;
  }

  endpointEnded(): void {
    this.response.ended();
    if (this.response.state === "complete" && this.#phase === "relaying") {
      this.#finish();
      return;
    }
    this.#connection?.destroy();
    this.closed(undefined);
  }

  drained(): void {
    this.#context.upload.isHeldBack = false;
    this.#context.resumeUpload();
  }

  closed(error: Error | undefined): void {
    const { isHalfClosed } = this.#context;
    if (this.#phase === "uploading") this.#finish();
    else if (isHalfClosed) this.fail("client-gone", "the client closed the connection");
    else {
      const end = error instanceof RequestNotStartedError ? error.end : "reset";
      this.fail(end, error === undefined ? BROKEN_ERROR_TEXT : errorText(error));
    }
  }

  uploaded(): void {
    const { upload, client } = this.#context;
    if (this.#phase === "relaying") client.timer.start(this.#limits.idleTimeoutMs);
    if (!upload.isComplete) return;
    if (this.#context.isHalfClosed) this.endRequest();
    // The timeout starts when the request is complete.
    if (this.#phase === "asked") client.timer.start(this.#timeoutMs);
    if (this.#phase === "uploading") this.#finish();
  }

  clientDrained(): void {
    this.#connection?.resume();
  }

  clientEnded(): void {
    if (this.#phase === "asked") this.#listener.clientEnded?.();
    else if (this.#phase === "connecting" && this.#context.hasLeft)
      this.fail("client-gone", "the client closed the connection");
  }

  /** Forwards the client's half-close to the endpoint. A buffered body is sent first. */
  endRequest(): void {
    if (this.#context.upload.isComplete) this.#connection?.end();
  }

  clientClosed(): void {
    if (this.#phase === "uploading") this.#finish();
    else this.#end("client-gone", 0, "the client closed the connection");
  }

  timePassed(): void {
    const { upload, client } = this.#context;
    switch (this.#phase) {
      case "connecting":
        this.#connectOverdue();
        return;
      case "asked":
        this.#headOverdue();
        return;
      case "held":
        this.response.flush();
        this.#follow();
        return;
      case "uploading":
        if (upload.pace.isMoving(this.#timeoutMs)) client.timer.start(this.#timeoutMs);
        else this.#finish();
        return;
      case "relaying":
        this.#stalled();
        return;
      case "over":
    }
  }

  /** Fails the attempt. If the client has received part of the response, its connection is aborted. */
  fail(end: AttemptEndReason, detail: string): void {
    const { isRelayed, isUndelimited, status } = this.response;
    // The client must not mistake the partial response for a complete one.
    if (isRelayed) this.#context.client.cut(isUndelimited);
    const isTruncated = isRelayed && end !== "client-gone";
    this.#end(isTruncated ? "truncated" : end, isRelayed ? status : 0, detail);
    // The client has half-closed and gets no response, so close the connection.
    if (end === "client-gone") this.#context.client.close();
  }

  #ask(connection: RequestCarrier): void {
    const { upload, isHalfClosed } = this.#context;
    this.#context.isSent = true;
    connection.user = this;
    this.#connection = connection;
    this.#enter("asked", this.#timeoutMs);
    upload.sendTo(connection, this.#headText);
    // The source may have been paused during a long body.
    if (!upload.isComplete && !upload.isHeldBack) this.#context.resumeUpload();
    if (isHalfClosed) this.endRequest();
  }

  #readReport(): void {
    const report = readOrcaReport(this.response.loadReport);
    if (report !== undefined) this.#listener.reported(report);
  }

  #follow(): void {
    const { state, fault } = this.response;
    const { upload, head, client } = this.#context;
    switch (state) {
      case "awaited":
        return;
      case "held":
        if (this.#phase === "asked") this.#enter("held", HOLD_MS);
        return;
      case "relaying":
        this.#listener.headReceived?.();
        if (this.#phase !== "relaying" && !this.response.hasLength)
          this.#connection?.streamBegan?.(this.response.isEventStream);
        upload.forget();
        this.#enter("relaying", this.#limits.idleTimeoutMs);
        return;
      case "complete":
        // Finish unless more of the request body is expected. An HTTP/2 stream expects none after a complete response.
        if (upload.isComplete || client.isGone || (head.expectsContinue && !upload.isBegun)) {
          this.#finish();
        } else this.#enter("uploading", this.#timeoutMs);
        return;
      case "switched":
        this.#listener.headReceived?.();
        this.#switch();
        return;
      case "not-sent":
        this.fail("connect-failed", NOT_SENT_ERROR_TEXT);
        return;
      case "lost":
        this.fail("reset", BROKEN_ERROR_TEXT);
        return;
      case "dropped":
        this.fail("refused", "a rule retries its status");
        return;
      case "invalid":
        this.fail("protocol-error", fault);
        return;
      case "broken":
        this.fail("truncated", fault);
    }
  }

  /** Handles an idle timeout, caused by a client that does not read or an endpoint that does not send. */
  #stalled(): void {
    const { client } = this.#context;
    const { isUndelimited, status } = this.response;
    const end = client.isBlocked ? "client-gone" : "truncated";
    client.cut(isUndelimited);
    this.#end(end, status, `nothing moved for ${this.#limits.idleTimeoutMs} ms`);
  }

  #connectOverdue(): void {
    const limits = this.#limits;
    this.#timeoutMs -= limits.connectTimeoutMs;
    const hasTime = this.#timeoutMs > 0;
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
      this.fail(next, `no connection within ${limits.connectTimeoutMs} ms`);
    }
  }

  /** Handles the response timeout, which is extended while the client is still sending its body. */
  #headOverdue(): void {
    const { upload, client, head } = this.#context;
    if (!upload.isComplete && upload.pace.isMoving(this.#timeoutMs)) {
      client.timer.start(this.#timeoutMs);
      return;
    }
    const waitsForEndpoint = upload.isHeldBack || (head.expectsContinue && !upload.isBegun);
    if (upload.isComplete || waitsForEndpoint) this.fail("timed-out", "no response in time");
    else this.fail("client-slow", "the request's body did not arrive in time");
  }

  #finish(): void {
    const { upload, isHalfClosed } = this.#context;
    const { keepsConnection, keepAliveSeconds, status } = this.response;
    const connection = this.#connection;
    if (keepsConnection && upload.isComplete && !isHalfClosed && connection !== undefined) {
      this.#connection = undefined;
      this.#pool.release(connection, keepAliveSeconds);
    }
    this.#end("responded", status, "");
    this.#context.answered();
  }

  /** Hands the connection over to the new protocol. The attempt lasts until `switchEnded`. */
  #switch(): void {
    const connection = this.#connection;
    this.#connection = undefined;
    const { meter } = this.response;
    if (connection === undefined || meter === undefined) return;
    this.#listener.connectionOpened?.(meter);
    this.#context.switched(connection, meter);
  }

  switchEnded(): void {
    this.#end("responded", this.response.status, "");
  }

  /** Ends the attempt. Later events have no effect. */
  #end(end: AttemptEndReason, status: number, detail: string): void {
    if (this.#phase === "over") return;
    if (this.#phase === "connecting") this.#pool.forget(this);
    this.#phase = "over";
    if (end === "timed-out") this.#connection?.doubt();
    this.#connection?.destroy();
    this.#connection = undefined;
    this.#context.client.timer.stop();
    this.#context.upload.detach();
    this.#listener.attemptEnded(end, status, detail);
  }

  #enter(phase: Phase, timeoutMs: number): void {
    this.#phase = phase;
    this.#context.client.timer.start(timeoutMs);
  }
}
