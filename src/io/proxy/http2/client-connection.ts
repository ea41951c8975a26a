import type { Socket } from "node:net";
import { MAX_HEAD_BYTES } from "../../http1/request-head.ts";
import { KEEP_ALIVE_DELAY_MS } from "../endpoint/endpoint-connection.ts";
import { admit, badRequest } from "../http1/admission.ts";
import type { ClientRelay, RelayContext } from "../relay-context.ts";
import { isMismatch } from "./body-length.ts";
import {
  ConnectionFault,
  MAX_CONCURRENT_STREAMS,
  MAX_HEADER_LIST_SIZE,
  MAX_STREAM_ID,
  NO_ERROR,
  PING,
  PREFACE,
  PROTOCOL_ERROR,
  REFUSED_STREAM,
} from "./frames.ts";
import { Http2Connection, unreadable } from "./http2-connection.ts";
import { Http2Exchange } from "./http2-exchange.ts";
import { Http2Stream } from "./http2-stream.ts";
import { RepeatedBlocks } from "./repeated-blocks.ts";
import type { RequestBlock } from "./request-block.ts";
import { RequestOrigin } from "./request-origin.ts";
import { refuseStream } from "./stream-refusal.ts";
import { type TickUser, ticker } from "./ticker.ts";

/**
 * Equals the agent's limit for all requests. With a lower one, clients with many long streams would wait for another
 * stream without any error.
 */
const MAX_STREAMS = 10_000;

/**
 * Limits the responses that wait for a client which does not read, because their services have already finished.
 * Reached by a thousand blocked streams.
 */
const MAX_HELD_BYTES = 64 * 1024 * 1024;

/** Long, because gRPC clients keep channels for days, and would have to reconnect. Source: Envoy's default. */
const MAX_IDLE_MS = 3_600_000;

/** How long a client may take to read its last responses before the connection closes. */
const MAX_FAREWELL_MS = 300_000;

const NO_BODY = { status: 400, message: "Content-Length announces a body, but there is none" };

const EIGHT_BYTES = Buffer.alloc(8);

/** A client's HTTP/2 connection. Each stream is a separate request, and gets its own endpoint. */
export class Http2ClientConnection extends Http2Connection implements ClientRelay, TickUser {
  readonly answers = true;
  readonly #context: RelayContext;
  readonly #socket: Socket;
  readonly #address: string;
  readonly #blocks: RepeatedBlocks;
  #prefaceLeft = PREFACE.length;
  #lastId = 0;
  #idleMs = 0;
  /** `pinging`: a GOAWAY was sent, and the client may have opened streams before it received it. */
  #leaving: "" | "pinging" | "told" = "";
  /** Written bytes are still sent, but nothing more is read. */
  #isOver = false;

  /** @param bytes received so far, starting with the preface. */
  constructor(context: RelayContext, socket: Socket, bytes: Buffer) {
    super(socket);
    this.#context = context;
    this.#socket = socket;
    this.#address = socket.remoteAddress ?? "";
    const origin = new RequestOrigin(this.#address, context.scheme);
    this.#blocks = new RepeatedBlocks(this.reader, origin);
    // Detects dead clients: calls without a deadline may be silent for hours, and drains wait for them.
    socket.setKeepAlive(true, KEEP_ALIVE_DELAY_MS);
    socket.on("data", (more: Buffer) => this.#received(more));
    socket.on("end", () => this.#ended());
    socket.on("drain", () => {
      this.output.isBlocked = false;
      this.flushBlocked();
    });
    socket.on("close", () => this.#lost("it closed the connection"));
    this.greet([
      [MAX_CONCURRENT_STREAMS, MAX_STREAMS],
      [MAX_HEADER_LIST_SIZE, MAX_HEAD_BYTES],
    ]);
    this.#received(bytes);
    if (context.isStopping) this.drain();
  }

  waited(elapsedMs: number): void {
    this.guard.secondPassed();
    if (this.streams.size > 0) return;
    this.#idleMs += elapsedMs;
    if (this.#isOver && this.#idleMs > MAX_FAREWELL_MS) this.#socket.destroy();
    const { isStopping, maxIdleMs } = this.#context;
    if (this.#idleMs > (isStopping ? maxIdleMs : MAX_IDLE_MS)) this.#leaveAfter(this.#lastId);
  }

  drain(): void {
    if (this.#leaving !== "") return;
    this.#leaving = "pinging";
    // Streams that the client opens before it has received this are still accepted. Source: RFC 9113, 6.8.
    this.goAway(MAX_STREAM_ID, NO_ERROR);
    this.output.frame(PING, 0, 0, EIGHT_BYTES, 0, EIGHT_BYTES.length);
  }

  ticked(tick: number): boolean {
    for (const stream of this.streams.values()) {
      if (stream.dueTick <= tick) stream.overdue();
    }
    return this.streams.size > 0;
  }

  headers(id: number, bytes: Buffer, from: number, to: number, isEnd: boolean): void {
    const known = this.streams.get(id);
    if (known !== undefined) {
      this.#trailers(known, bytes, from, to);
      return;
    }
    const request = this.#blocks.read(bytes, from, to);
    if (request === undefined) throw unreadable(this.reader);
    // A late frame for a closed stream, or for one opened after the GOAWAY.
    if (id <= this.#lastId || this.#leaving === "told") return;
    if (id % 2 === 0)
      throw new ConnectionFault(PROTOCOL_ERROR, "a client's streams have odd numbers");
    this.#lastId = id;
    const stream = new Http2Stream(id, this, this.streamWindow);
    stream.hasPeerEnded = isEnd;
    if (this.streams.size === 0) ticker.add(this);
    this.streams.set(id, stream);
    if (this.streams.size > MAX_STREAMS || this.heldBytes > MAX_HELD_BYTES) {
      stream.reset(REFUSED_STREAM);
      return;
    }
    this.#begin(stream, request);
  }

  #begin(stream: Http2Stream, request: RequestBlock): void {
    const { pools, handler, tokens } = this.#context;
    const hasNoBody = stream.hasPeerEnded && isMismatch(request.contentLength, true);
    const fault = hasNoBody ? NO_BODY : request.fault;
    const target = fault === undefined ? admit(request, tokens, this.#socket) : badRequest(fault);
    if ("reason" in target) {
      refuseStream(stream, request, target);
      return;
    }
    const exchange = new Http2Exchange(pools, stream, request, target, this.#address);
    stream.user = exchange;
    handler.handle(exchange);
  }

  override forget(stream: Http2Stream): void {
    super.forget(stream);
    this.#idleMs = 0;
    if (this.#leaving === "told" && this.streams.size === 0) this.#close();
  }

  /** Trailers of a request only end it: gRPC does not use them, and few other servers read them. */
  #trailers(stream: Http2Stream, bytes: Buffer, from: number, to: number): void {
    this.reader.begin(bytes, from, to);
    while (this.reader.next());
    if (this.reader.fault !== "") throw unreadable(this.reader);
    if (stream.hasPeerEnded) return;
    stream.hasPeerEnded = true;
    stream.user?.data(bytes, to, to, true);
    stream.settle();
  }

  protected override pinged(): void {
    if (this.#leaving === "pinging") this.#leaveAfter(this.#lastId);
  }

  protected peerLeaves(): void {}

  protected breakOff({ code, message }: ConnectionFault): void {
    this.goAway(this.#lastId, code, message);
    this.#close();
    this.#lost(message);
  }

  #leaveAfter(lastId: number): void {
    if (this.#leaving === "told") return;
    this.#leaving = "told";
    this.goAway(lastId, NO_ERROR);
    if (this.streams.size === 0) this.#close();
  }

  #received(bytes: Buffer): void {
    if (this.#isOver) return;
    if (this.#prefaceLeft === 0) {
      this.read(bytes);
      return;
    }
    const start = PREFACE.length - this.#prefaceLeft;
    const size = Math.min(this.#prefaceLeft, bytes.length);
    if (PREFACE.compare(bytes, 0, size, start, start + size) !== 0) {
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

  #close(): void {
    this.#isOver = true;
    this.#idleMs = 0;
    this.output.flush();
    this.#socket.destroySoon();
  }

  #lost(detail: string): void {
    for (const stream of this.streams.values()) {
      const { user } = stream;
      stream.close();
      user?.lost(detail, false);
    }
  }
}
