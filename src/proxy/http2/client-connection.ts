import type { Socket } from "node:net";
import type { InboundCaller } from "../../identity/mesh-identity.ts";
import type { AdmissionQueues } from "../../shared/listener/admission.ts";
import { enableKeepAlive } from "../connections/keep-alive.ts";
import { readBorrowedBytes } from "../connections/socket-reader.ts";
import { admitRequestHead, badRequestResponse } from "../http1/admission.ts";
import { LINGER_SILENCE_MS } from "../http1/client-connection.ts";
import { addDateIfPublic } from "../http1-parser/refusal.ts";
import { EdgeOrigin } from "../relay/edge-origin.ts";
import type { ClientConnectionRelay, RelayContext } from "../relay/relay-context.ts";
import { isShedOnArrival, shedStream, startRequest } from "../relay/start-request.ts";
import { isOpenWrite, PROXY_STOPPED } from "../request/failures.ts";
import { MAX_HEADER_BYTES } from "./block-builder.ts";
import { isBodyLengthMismatch } from "./body-length.ts";
import { FloodGuard, FRAME_FLOOD_MESSAGE, RESET_FLOOD_COST } from "./flood-guard.ts";
import { ForwardingHeaderBuilder } from "./forwarding-header-builder.ts";
import {
  CLIENT_PREFACE,
  ConnectionFault,
  DATA,
  DEFAULT_WINDOW,
  ENHANCE_YOUR_CALM,
  MAX_CONCURRENT_STREAMS,
  MAX_HEADER_LIST_SIZE,
  MAX_STREAM_ID,
  NO_ERROR,
  PING,
  PROTOCOL_ERROR,
  REFUSED_STREAM,
  RST_STREAM,
  STREAM_CLOSED,
} from "./frames.ts";
import { Http2Connection, undecodableBlockFault } from "./http2-connection.ts";
import { Http2Exchange } from "./http2-exchange.ts";
import { Http2Stream } from "./http2-stream.ts";
import { ClientKeepalive } from "./liveness.ts";
import { RequestHeaderBlock } from "./request-block.ts";
import { readTrailers } from "./request-trailers.ts";
import { ShedRequestCache } from "./shed-request-cache.ts";
import { refuseStream } from "./stream-refusal.ts";
import { agentBudget, MAX_CLIENT_BUDGET, WindowBudget } from "./window-budget.ts";

/**
 * Equals the agent's limit on concurrent requests. With a lower limit, clients with many long streams would silently
 * wait for a free stream.
 */
const MAX_STREAMS = 10_000;

/** Limits the response bytes buffered for a client that does not read. About 1,000 blocked streams reach the limit. */
const MAX_HELD_BYTES = 64 * 1024 * 1024;

/**
 * The idle timeout is long, because gRPC clients keep channels open for days and would otherwise have to reconnect.
 * Source: Envoy's default.
 */
const MAX_IDLE_MS = 3_600_000;

/** How long a client may take to read its last responses before the connection closes. */
const MAX_FAREWELL_MS = 300_000;

const NO_BODY = { status: 400, message: "Content-Length announces a body, but there is none" };

const AFTER_END = "it sent more after the end of its request";

const EIGHT_BYTES = Buffer.alloc(8);

/** A client's HTTP/2 connection. Each stream is a separate request, and gets its own endpoint. */
export class Http2ClientConnection extends Http2Connection implements ClientConnectionRelay {
  readonly answers = true;
  readonly address: string;
  readonly caller: InboundCaller | undefined;
  readonly isPublic: boolean;
  readonly budget = new WindowBudget(MAX_CLIENT_BUDGET, agentBudget);
  readonly keepalive = new ClientKeepalive();
  readonly admission: AdmissionQueues;
  readonly #context: RelayContext;
  readonly #socket: Socket;
  readonly #origin: ForwardingHeaderBuilder;
  readonly #outlines: ShedRequestCache;
  #prefaceLeft = CLIENT_PREFACE.length;
  #guard = new FloodGuard();
  /**
   * The highest stream ids: accepted (`#lastId`), opened by the client (`#openedId`), and reset or ignored by this side
   * (`#resetId`).
   */
  #lastId = 0;
  #openedId = 0;
  #resetId = 0;
  #idleMs = 0;
  /** How long a closing connection has had nothing to send, and has received nothing. */
  #silentMs = 0;
  /** The shutdown state: `pinging` after the first GOAWAY, which still allows new streams; `told` after the final one. */
  #leaving: "" | "pinging" | "told" = "";
  /** Whether the connection is closing: written bytes are still sent, but nothing more is read. */
  #isOver = false;

  /** @param bytes received so far, starting with the preface. */
  constructor(context: RelayContext, socket: Socket, bytes: Buffer, caller?: InboundCaller) {
    super(socket);
    this.caller = caller;
    this.#context = context;
    this.admission = context.admission;
    this.#socket = socket;
    this.address = socket.remoteAddress ?? "";
    const edge = context.trusts && new EdgeOrigin(socket, context.scheme, context.trusts);
    const origin = new ForwardingHeaderBuilder(this.address, context.scheme, caller, edge);
    this.isPublic = edge !== undefined;
    this.#origin = origin;
    this.#outlines = new ShedRequestCache(this.reader, origin, context.admission.streams);
    // Detects dead clients: calls without a deadline may be silent for hours, and drains wait for them.
    enableKeepAlive(socket);
    readBorrowedBytes(socket, (more) => this.#received(more));
    socket.on("end", () => this.#ended());
    socket.on("drain", () => {
      this.output.isBlocked = false;
      this.flushBlocked();
    });
    socket.on("close", () => this.#lost("it closed the connection"));
    this.greet([
      [MAX_CONCURRENT_STREAMS, MAX_STREAMS],
      [MAX_HEADER_LIST_SIZE, MAX_HEADER_BYTES],
    ]);
    this.#received(bytes);
    if (context.isStopping) this.drain();
  }

  waited(elapsedMs: number): void {
    this.#guard.secondPassed();
    this.#outlines.clear();
    this.keepalive.waited(elapsedMs);
    if (this.streams.size > 0) return;
    this.#idleMs += elapsedMs;
    if (this.#isOver && this.#socket.writableLength === 0) this.#silentMs += elapsedMs;
    if (this.#isOver && (this.#idleMs > MAX_FAREWELL_MS || this.#silentMs >= LINGER_SILENCE_MS))
      this.#socket.destroy();
    const { isStopping, maxIdleMs, trusts } = this.#context;
    if (this.#idleMs > (isStopping || trusts !== undefined ? maxIdleMs : MAX_IDLE_MS))
      this.#leave();
  }

  drain(): void {
    if (this.#leaving !== "") return;
    this.#leaving = "pinging";
    // Streams that the client opens before it receives this GOAWAY are still accepted. Source: RFC 9113, 6.8.
    this.goAway(MAX_STREAM_ID, NO_ERROR);
    this.output.frame(PING, 0, 0, EIGHT_BYTES, 0, EIGHT_BYTES.length);
  }

  failWrites(): void {
    for (const { user, isAnswered } of [...this.streams.values()]) {
      if (isAnswered || !(user instanceof Http2Exchange) || !isOpenWrite(user)) continue;
      user.lost("the proxy has stopped");
      user.reject(...PROXY_STOPPED);
    }
    this.output.flush();
  }

  headers(id: number, bytes: Buffer, from: number, to: number, isEnd: boolean): void {
    if (id % 2 === 0)
      throw new ConnectionFault(PROTOCOL_ERROR, "a client's streams have odd numbers");
    if (id <= this.#openedId) {
      this.#trailers(id, readTrailers(this.reader, bytes, from, to), isEnd);
      return;
    }
    const outline = this.#outlines.find(bytes, from, to);
    if (outline !== undefined) {
      this.#open(id, outline, isEnd, true);
      return;
    }
    const request = RequestHeaderBlock.read(this.reader, bytes, from, to, this.#origin);
    if (request === undefined) throw undecodableBlockFault(this.reader);
    const isShed = isShedOnArrival(this.admission.streams, request);
    this.#open(id, request, isEnd, isShed);
    // Do not cache a request with an invalid token. Similar requests with a valid token would get the same error.
    if (isShed && request.isAdmitted) this.#outlines.remember(bytes, from, to);
  }

  #open(id: number, request: RequestHeaderBlock, isEnd: boolean, isShed: boolean): void {
    this.#openedId = id;
    if (this.#leaving === "told") {
      this.#resetId = id;
      this.wasted(1);
      return;
    }
    this.#lastId = id;
    const stream = new Http2Stream(id, this, this.streamWindow, this.budget);
    stream.hasPeerEnded = isEnd;
    this.streams.set(id, stream);
    if (this.streams.size > MAX_STREAMS || this.heldBytes > MAX_HELD_BYTES) {
      stream.reset(REFUSED_STREAM);
      return;
    }
    this.#begin(stream, request, isShed);
  }

  #begin(stream: Http2Stream, request: RequestHeaderBlock, isShed: boolean): void {
    const { pools, handler, tokens } = this.#context;
    const hasNoBody = stream.hasPeerEnded && isBodyLengthMismatch(request.contentLength, true);
    const fault = hasNoBody ? NO_BODY : request.fault;
    const target =
      fault === undefined
        ? admitRequestHead(request, tokens, this.#socket)
        : badRequestResponse(fault);
    if ("reason" in target) {
      stream.isMalformed = fault?.status === 400;
      handler.rejected?.({ ...target, clientAddress: this.address, caller: this.caller });
      refuseStream(stream, request, addDateIfPublic(target, this.isPublic));
      return;
    }
    request.isAdmitted = true;
    const exchange = new Http2Exchange(pools, stream, request, target, this);
    stream.user = exchange;
    if (!stream.hasPeerEnded) {
      // A client that waits for 100 (Continue) never sends its body after a final response.
      const willEnd = request.contentLength <= DEFAULT_WINDOW && !request.hasExpectation;
      if (this.isPublic && !request.isGrpc) stream.earlyReset = "later";
      if (this.isPublic && willEnd) stream.earlyReset = "never";
      stream.openWindow();
    }
    if (isShed) shedStream(this.admission.streams, handler, exchange);
    else startRequest(this.admission.streams, handler, exchange);
  }

  /** @param block `undefined` if it is invalid. */
  #trailers(id: number, block: Buffer | undefined, isEnd: boolean): void {
    if (this.reader.fault !== "") throw undecodableBlockFault(this.reader);
    const stream = this.streams.get(id);
    if (stream === undefined) {
      if (id > this.#resetId)
        throw new ConnectionFault(STREAM_CLOSED, "headers arrived for a closed stream");
    } else if (stream.hasPeerEnded) this.failStream(stream, STREAM_CLOSED, AFTER_END);
    else if (block === undefined || !isEnd)
      this.failStream(stream, PROTOCOL_ERROR, "its trailers are invalid");
    else {
      stream.hasPeerEnded = true;
      if (stream.user instanceof Http2Exchange) stream.user.trailers(block);
      stream.settle();
    }
  }

  /**
   * Handles a frame for a stream that is not open. A frame may cross a reset on the wire, so frames are ignored up to
   * the highest stream id that was reset. Source: RFC 9113, 5.1.
   */
  protected override stray(type: number, id: number): void {
    if (id > this.#openedId || id % 2 === 0)
      throw new ConnectionFault(PROTOCOL_ERROR, "a frame refers to a stream that was never opened");
    if (type !== DATA) return;
    const stream = this.streams.get(id);
    if (stream !== undefined) this.failStream(stream, STREAM_CLOSED, AFTER_END);
    else if (id > this.#resetId) {
      this.output.number(RST_STREAM, id, STREAM_CLOSED);
      this.resetSent(id);
    }
  }

  resetSent(id: number): void {
    this.#resetId = Math.max(this.#resetId, id);
  }

  override forget(stream: Http2Stream): void {
    super.forget(stream);
    if (stream.isAnswered) this.#guard.earn();
    this.#idleMs = 0;
    if (this.#leaving === "told" && this.streams.size === 0) this.#close(true);
  }

  override carried(): void {
    this.#guard.earnByData();
  }

  /** Counts useless frames. The first flood shuts down gracefully, as the client may be a proxy for other clients. */
  protected override wasted(cost: number): void {
    const isTold = this.#leaving === "told";
    if (this.#guard.spend(cost)) return;
    if (isTold) throw new ConnectionFault(ENHANCE_YOUR_CALM, FRAME_FLOOD_MESSAGE);
    this.#guard = new FloodGuard();
    this.#leave(FRAME_FLOOD_MESSAGE);
  }

  /** Counts a stream reset towards the flood limit, unless the final GOAWAY already prevents new streams. */
  protected override aborted(): void {
    if (this.#leaving !== "told") this.wasted(RESET_FLOOD_COST);
  }

  protected override pinged(isAnswer: boolean): void {
    if (!isAnswer) this.keepalive.pinged(this.sentBytes);
    else if (this.#leaving === "pinging") this.#leave("", true);
  }

  protected settled(settingCount: number): void {
    if (settingCount === 0 && this.#openedId > 0) this.keepalive.probed();
  }

  protected peerLeaves(): void {}

  protected breakOff({ code, message }: ConnectionFault): void {
    this.goAway(this.#lastId, code, message);
    this.#close();
    this.#lost(message);
  }

  /** Stops accepting streams, and closes the connection after the last open stream. */
  #leave(reason = "", lingers = false): void {
    if (this.#leaving === "told") return;
    this.#leaving = "told";
    // Send NO_ERROR, because any other code makes Node's clients drop their running calls.
    this.goAway(this.#lastId, NO_ERROR, reason);
    if (this.streams.size === 0) this.#close(lingers);
  }

  #received(bytes: Buffer): void {
    this.#silentMs = 0;
    if (this.#isOver) return;
    if (this.#prefaceLeft === 0) {
      this.read(bytes);
      return;
    }
    const start = CLIENT_PREFACE.length - this.#prefaceLeft;
    const size = Math.min(this.#prefaceLeft, bytes.length);
    if (CLIENT_PREFACE.compare(bytes, 0, size, start, start + size) !== 0) {
      this.breakOff(new ConnectionFault(PROTOCOL_ERROR, "the preface of HTTP/2 is incomplete"));
      return;
    }
    this.#prefaceLeft -= size;
    if (this.#prefaceLeft === 0) this.read(bytes, size);
  }

  /** HTTP/2 clients do not half-close, so the connection is lost. */
  #ended(): void {
    this.#lost("it closed the connection");
    this.#close();
  }

  /** @param lingers waits for the client's close, because a late window update would cause a reset and cut off a response */
  #close(lingers = false): void {
    this.#isOver = true;
    this.#idleMs = 0;
    this.output.flush();
    if (lingers) this.#socket.end();
    else this.#socket.destroySoon();
  }

  #lost(detail: string): void {
    // Close all streams first, and end the queued requests before the others, whose freed streams they would take.
    const streams = [...this.streams.values()];
    const users = streams.map(({ user }) => user);
    for (const stream of streams) stream.close();
    const isSent = (user: unknown): boolean => user instanceof Http2Exchange && user.isSent;
    users.sort((a, b) => Number(isSent(a)) - Number(isSent(b)));
    for (const user of users) user?.lost(detail, false);
  }
}
