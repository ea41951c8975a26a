import type { Socket } from "node:net";
import type { InboundCaller } from "../../identity/mesh-identity.ts";
import { resetSocket } from "../connections/reset-socket.ts";
import { readBorrowedBytes } from "../connections/socket-reader.ts";
import { mustAwaitDrain, writeBorrowedBytes } from "../connections/socket-writer.ts";
import { addDateIfPublic, encodeHttp1Refusal, type Refusal } from "../http1-parser/refusal.ts";
import {
  MAX_HEAD_BYTES,
  RequestHead,
  readHeadText,
  skipLeadingEmptyLines,
} from "../http1-parser/request-head.ts";
import { EdgeOrigin } from "../relay/edge-origin.ts";
import { addOriginLines, sanitiseEdgeHead } from "../relay/forwarding-headers.ts";
import { halfCloseClock } from "../relay/half-close.ts";
import { LazyTimer } from "../relay/lazy-timer.ts";
import type { ClientConnectionRelay, RelayContext } from "../relay/relay-context.ts";
import { startRequest } from "../relay/start-request.ts";
import { isOpenWrite, PROXY_STOPPED } from "../request/failures.ts";
import { admitRequestHead, badRequestResponse } from "./admission.ts";
import type { Http1ExchangeClient } from "./exchange-client.ts";
import { Http1Exchange } from "./http1-exchange.ts";

/** The idle timeout announced to clients. Longer than most clients' own, so that they close first. Source: nginx. */
const KEEP_ALIVE_SECONDS = 75;

/** The actual idle timeout. It exceeds the announced one, because a busy machine may read a request late. */
export const CLIENT_IDLE_TIMEOUT_MS = (KEEP_ALIVE_SECONDS + 10) * 1_000;

/**
 * A rejected client that is still sending would lose its response if the connection closed. So its input is discarded
 * until it is silent for this long, up to MAX_LINGER_MS. Source: nginx's lingering close.
 */
export const LINGER_SILENCE_MS = 5_000;
const MAX_LINGER_MS = 30_000;

/** A larger response may still be in the kernel's send buffer at the close. A late byte from the client would discard it. */
const SENT_AT_ONCE_BYTES = 8 * 1024;

const KEEP_LINES = `connection: keep-alive\r\nkeep-alive: timeout=${KEEP_ALIVE_SECONDS}\r\n\r\n`;
const CLOSE_LINES = "connection: close\r\n\r\n";

/** Applies until a request's service provides its own idle timeout. Source: Envoy's default stream idle timeout. */
const DEFAULT_IDLE_TIMEOUT_MS = 300_000;

const TOO_SLOW: Refusal = {
  status: 408,
  reason: "DT",
  message: "The request did not arrive in time.",
};

/** The preface of HTTP/2 starts with a head that is invalid in HTTP/1.1. Source: RFC 9113, 3.4. */
const HTTP2_PREFACE_HEAD = "PRI * HTTP/2.0\r\n\r\n";

const NOTHING = Buffer.alloc(0);

type Phase = "idle" | "head" | "answer" | "closing";

/** A client's HTTP/1.1 connection. Reads requests one at a time, each after the response to the previous one. */
export class Http1ClientConnection implements Http1ExchangeClient, ClientConnectionRelay {
  /** The peer's IP address; `""` on a unix socket. */
  readonly address: string;
  readonly scheme: "http" | "https";
  readonly caller: InboundCaller | undefined;
  readonly timer = new LazyTimer(() => this.#exchange?.timePassed());
  idleTimeoutMs = DEFAULT_IDLE_TIMEOUT_MS;
  halfCloseDelayMs: number | undefined;
  readonly #context: RelayContext;
  readonly #socket: Socket;
  /** Set only on a public port. */
  readonly #edge: EdgeOrigin | undefined;
  readonly #stopReading: () => void;
  #phase: Phase = "idle";
  /** Duration of the current phase, as counted by `waited`. */
  #waitedMs = 0;
  /** How long an idle connection has transferred nothing. `#moved` is its byte count at the last check. */
  #silentMs = 0;
  #moved = 0;
  #answeredCount = 0;
  #exchange: Http1Exchange | undefined;
  /** Received bytes that are not yet parsed: an incomplete head, or pipelined requests. */
  #unread: Buffer | undefined;
  #isReading = false;
  #hasEnded = false;
  #lastReadMark = 0;
  /** Whether the connection closes after the current response. */
  #isLast = false;
  #isDraining = false;

  constructor(context: RelayContext, socket: Socket, caller?: InboundCaller) {
    this.caller = caller;
    this.#context = context;
    this.#socket = socket;
    this.address = socket.remoteAddress ?? "";
    this.scheme = context.scheme;
    this.#edge = context.trusts && new EdgeOrigin(socket, context.scheme, context.trusts);
    this.#stopReading = readBorrowedBytes(socket, this.#received);
    socket.on("end", this.#clientEnded);
    socket.on("drain", this.#drained);
    socket.on("close", this.#closed);
  }

  get isGone(): boolean {
    return this.#socket.destroyed;
  }

  /** Whether the client has not yet read what was sent. */
  get isBlocked(): boolean {
    return mustAwaitDrain(this.#socket);
  }

  waited(elapsedMs: number, headTimeoutMs: number): void {
    if (this.#exchange !== undefined || this.#isReadingAnswer(elapsedMs)) return;
    this.#waitedMs += elapsedMs;
    if (this.#phase === "idle" && this.#waitedMs > this.#context.maxIdleMs) this.close(false);
    if (this.#phase === "head" && this.#waitedMs >= headTimeoutMs) this.#refuseConnection(TOO_SLOW);
    if (this.#phase !== "closing") return;
    if (this.#silentMs >= LINGER_SILENCE_MS || this.#waitedMs >= MAX_LINGER_MS) this.cut();
  }

  /** Makes the next response ask the client to close the connection. */
  drain(): void {
    this.#isDraining = true;
  }

  failWrites(): void {
    const exchange = this.#exchange;
    if (exchange === undefined || !isOpenWrite(exchange)) return;
    exchange.clientClosed();
    exchange.reject(...PROXY_STOPPED);
  }

  write(text: string, part: Buffer = NOTHING, from = 0): void {
    writeBorrowedBytes(this.#socket, text, part, from);
  }

  connectionLines(isLast: boolean): string {
    const isEnd = this.#hasEnded && this.#unread === undefined;
    this.#isLast ||= isLast || isEnd || this.#isDraining || this.#context.isStopping;
    // Do not announce the default Keep-Alive timeout on a public port, which has a different idle timeout.
    if (!this.#isLast && this.#edge !== undefined) return "connection: keep-alive\r\n\r\n";
    return this.#isLast ? CLOSE_LINES : KEEP_LINES;
  }

  refuse(refusal: Refusal, isLast: boolean, isHead: boolean): void {
    const dated = addDateIfPublic(refusal, this.#context.trusts !== undefined);
    this.write("", encodeHttp1Refusal(dated, this.connectionLines(isLast), isHead));
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  /** Called after a complete response. Reads the next request, or closes the connection after the last response. */
  answered(): void {
    const isLarge = this.#isLast && (this.#exchange?.bytesRelayed ?? 0) > SENT_AT_ONCE_BYTES;
    this.#exchange = undefined;
    this.#answeredCount += 1;
    const isEnd = this.#hasEnded && this.#unread === undefined && !this.#isReading;
    if (this.#isLast || isEnd) {
      this.close(this.#unread !== undefined || isLarge);
      return;
    }
    this.#enter("idle");
    this.readOn();
  }

  readOn(): void {
    // Stop reading from a client that does not read its responses, because they would fill the memory.
    if (this.isBlocked && this.#exchange === undefined) {
      this.pause();
      return;
    }
    this.#socket.resume();
    const unread = this.#unread;
    if (unread === undefined || this.#isReading) return;
    this.#unread = undefined;
    this.#read(unread);
  }

  end(): void {
    this.#socket.end();
  }

  /**
   * Closes the connection after all written bytes are sent.
   * @param isSending the client may send more, which is read and discarded because unread bytes would cause a reset.
   */
  close(isSending = true): void {
    this.#enter("closing");
    this.#exchange = undefined;
    this.#unread = undefined;
    this.#socket.end();
    this.#socket.resume();
    if (this.#hasEnded || !isSending) this.#socket.destroySoon();
  }

  cut(isUndelimited = false): void {
    if (isUndelimited) resetSocket(this.#socket);
    else this.#socket.destroy();
  }

  /** Whether the client is still reading the end of a long response, which suspends the idle timeout. */
  #isReadingAnswer(elapsedMs: number): boolean {
    const { bytesRead, writableLength } = this.#socket;
    const moved = bytesRead - writableLength;
    this.#silentMs = moved === this.#moved ? this.#silentMs + elapsedMs : 0;
    this.#moved = moved;
    if (writableLength === 0) return false;
    if (this.#silentMs >= this.idleTimeoutMs) this.cut();
    return true;
  }

  #enter(phase: Phase): void {
    this.#phase = phase;
    this.#waitedMs = 0;
  }

  readonly #received = (bytes: Buffer): void => {
    if (this.#phase === "closing") return;
    this.#lastReadMark = halfCloseClock.mark();
    const unread = this.#unread;
    this.#unread = undefined;
    if (unread === undefined) this.#read(bytes, true);
    else this.#read(Buffer.concat([unread, bytes]));
  };

  /** Parses requests and forwards their bodies, and buffers the bytes that cannot be handled yet. */
  #read(bytes: Buffer, isBorrowed = false): void {
    this.#isReading = true;
    let at = 0;
    while (at < bytes.length && this.#phase !== "closing") {
      const next = this.#exchange?.take(bytes, at) ?? this.#readHead(bytes, at);
      if (next === at) break;
      at = next;
    }
    this.#isReading = false;
    if (at < bytes.length && this.#phase !== "closing")
      this.#keep(isBorrowed ? Buffer.from(bytes.subarray(at)) : bytes.subarray(at));
    if (this.#exchange?.isFull === true) this.pause();
    // The client has closed its sending side, so any buffered bytes can never become a complete request.
    if (this.#hasEnded && this.#exchange === undefined && this.#phase !== "closing") this.close();
  }

  #keep(unread: Buffer): void {
    this.#unread = unread;
    // Apply backpressure to further pipelined requests.
    if (this.#phase === "answer" && this.#unread.length > MAX_HEAD_BYTES) this.pause();
  }

  /** @returns the position after the head and the received part of its body; `at` if the head is incomplete. */
  #readHead(bytes: Buffer, at: number): number {
    const start = skipLeadingEmptyLines(bytes, at);
    const text = readHeadText(bytes, start);
    if (text === undefined) {
      if (start < bytes.length && this.#phase === "idle") this.#enter("head");
      return start;
    }
    if (this.#answeredCount === 0 && text === HTTP2_PREFACE_HEAD) {
      this.#context.speakHttp2(this.#leave(), Buffer.from(bytes.subarray(start)), this.caller);
      return bytes.length;
    }
    if (typeof text === "string") return this.#begin(text, bytes, start + text.length);
    this.#refuseConnection(badRequestResponse(text));
    return bytes.length;
  }

  #begin(sent: string, bytes: Buffer, headEnd: number): number {
    const { tokens, handler } = this.#context;
    const edge = this.#edge;
    const text = edge === undefined ? sent : sanitiseEdgeHead(sent, this.scheme, edge.isTrusted);
    const head = RequestHead.read(text);
    if (!(head instanceof RequestHead)) {
      this.#refuseConnection(badRequestResponse(head));
      return bytes.length;
    }
    const target = admitRequestHead(head, tokens, this.#socket);
    if ("reason" in target) {
      this.#refuseConnection(target);
      return bytes.length;
    }
    if (head.method === "CONNECT") {
      this.#context.openTunnel(this.#leave(), target.host, Buffer.from(bytes.subarray(headEnd)));
      return bytes.length;
    }
    if (edge !== undefined) addOriginLines(head, edge);
    this.#enter("answer");
    this.#isLast = !head.keepsConnection;
    const exchange = new Http1Exchange(this.#context.pools, this, head, target);
    this.#exchange = exchange;
    // Consume the body bytes that arrived with the head first, so that head and body are sent together.
    const next = exchange.take(bytes, headEnd);
    startRequest(this.#context.admission.requests, handler, exchange);
    return next;
  }

  readonly #drained = (): void => {
    if (this.#exchange === undefined) this.readOn();
    else this.#exchange.clientDrained();
  };

  readonly #clientEnded = (): void => {
    this.#hasEnded = true;
    this.halfCloseDelayMs = halfCloseClock.msSince(this.#lastReadMark);
    if (this.#exchange === undefined) this.#socket.destroySoon();
    else this.#exchange.clientEnded();
  };

  readonly #closed = (): void => {
    this.timer.end();
    this.#exchange?.clientClosed();
  };

  /** Detaches from the socket and returns it, so that another relay can take it over. */
  #leave(): Socket {
    const socket = this.#socket;
    this.#stopReading();
    socket.off("end", this.#clientEnded);
    socket.off("drain", this.#drained);
    socket.off("close", this.#closed);
    this.timer.end();
    this.#phase = "closing";
    return socket;
  }

  #refuseConnection(refusal: Refusal): void {
    this.#context.handler.rejected?.({
      ...refusal,
      clientAddress: this.address,
      caller: this.caller,
    });
    this.refuse(refusal, true, false);
    this.close();
  }
}
