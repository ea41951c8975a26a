import { errorText } from "../../shared/network/error-text.ts";
import type { ConnectionUser, EndpointConnection } from "../connections/endpoint-connection.ts";
import { SWEEP_INTERVAL_MS } from "../connections/pools-by-process.ts";
import { headerListBytes } from "./block-fields.ts";
import {
  CANCEL,
  CLIENT_PREFACE,
  type ConnectionFault,
  ENABLE_CONNECT_PROTOCOL,
  ENABLE_PUSH,
  MAX_CONCURRENT_STREAMS,
  MAX_HEADER_LIST_SIZE,
  MAX_STREAM_ID,
  SETTINGS,
} from "./frames.ts";
import { Http2Connection, undecodableBlockFault } from "./http2-connection.ts";
import { Http2Stream, type StreamHandler } from "./http2-stream.ts";
import { AllowedSilence, LivenessMonitor, PROBE_TIMEOUT_MS } from "./liveness.ts";
import { ResponseHeaderBlock } from "./response-block.ts";
import { StreamTable } from "./stream-table.ts";
import type { WindowBudget } from "./window-budget.ts";

export interface Http2ResponseReceiver extends StreamHandler {
  /** The flow-control budget of the client that sent the request. */
  readonly budget: WindowBudget;
  /** How long the whole connection may be silent before the endpoint is probed. */
  readonly maxSilenceMs: number;
  /** Receives the head of an interim or final response, or the trailers. */
  answered(block: ResponseHeaderBlock, isEnd: boolean): void;
}

export interface Http2ConnectionOwner {
  readonly canGrow: boolean;
  /** The endpoint's settings have arrived, so streams can be opened. */
  ready(connection: Http2EndpointConnection): void;
  lowerStreamLimit(): void;
  /** Called when the connection's capacity for streams changes, or it stops accepting streams. */
  changed(connection: Http2EndpointConnection): void;
}

/** Start of the response of a server without HTTP/2. */
const HTTP1 = "HTTP/1.";

/**
 * The stream limit per connection. Lower than most endpoints allow, because the streams fail together and often share a
 * CPU core.
 */
const MAX_SHARED_STREAMS = 100;

/**
 * Servers close a connection after too many resets (Netty: 200 in 30 s). After this many resets, a connection gets no
 * new streams for 30 s. The connection then stays within the server's limit even if all its open streams are reset.
 */
const MAX_RESETS = 100;
const REST_SWEEPS = 30;

/** A connection with more unsent bytes gets no new streams, because they would only queue behind those bytes. */
const MAX_QUEUED_BYTES = 1024 * 1024;

/** Real headers expand by less than this factor when decoded, so most blocks need no exact size check. */
const MAX_EXPANSION = 4;

const NOTHING = Buffer.alloc(0);

/** An HTTP/2 connection to one process of an endpoint, shared by many clients. */
export class Http2EndpointConnection extends Http2Connection implements ConnectionUser {
  readonly answers = false;
  readonly connection: EndpointConnection;
  /** Number of the pool's sweeps since the last stream ended. */
  idleSweeps = 0;
  /** Whether the endpoint accepts WebSockets as streams. Source: RFC 8441. */
  acceptsWebSockets = false;
  /** The endpoint's limit of concurrent streams. Starts with the recommended minimum. Source: RFC 9113, 6.5.2. */
  #maxStreams = 100;
  #maxHeaderBytes = Number.POSITIVE_INFINITY;
  readonly #liveness = new LivenessMonitor();
  readonly #allowedSilence = new AllowedSilence();
  #resetCount = 0;
  /** The number of one-second sweeps for which new streams still avoid this connection. */
  #restSweeps = 0;
  #sentBytesAtSweep = 0;
  readonly #owner: Http2ConnectionOwner;
  readonly #cancelReadyTimeout: () => void;
  #isReady = false;
  readonly #users = new StreamTable<Http2ResponseReceiver>();
  #nextId = 1;
  /** The value of `#nextId` when the endpoint last sent anything. */
  #lastHeardId = 1;
  /** Whether the connection accepts no more streams, because either side is closing it. */
  #isLeaving = false;

  /** @param readyTimeoutMs limits the wait for the endpoint's settings, which servers send at once. */
  constructor(connection: EndpointConnection, readyTimeoutMs: number, owner: Http2ConnectionOwner) {
    super(connection.socket);
    this.connection = connection;
    this.#owner = owner;
    this.#cancelReadyTimeout = connection.startOpenTimeout(
      readyTimeoutMs,
      "it sent no HTTP/2 settings",
    );
    connection.socket.once("close", this.#cancelReadyTimeout);
    connection.user = this;
    this.output.bytes(CLIENT_PREFACE);
    this.greet([[ENABLE_PUSH, 0]]);
  }

  get hasRoom(): boolean {
    const isStrained = this.#restSweeps > 0 || this.output.unreadBytes > MAX_QUEUED_BYTES;
    if (isStrained && this.#owner.canGrow) return false;
    const limit = Math.min(this.#maxStreams, MAX_SHARED_STREAMS);
    return !this.#isLeaving && this.connection.isUsable && this.streams.size < limit;
  }

  /** Whether the endpoint accepts no streams at all for now; another connection would not help. */
  get isShut(): boolean {
    return !this.#isLeaving && this.#maxStreams === 0;
  }

  /**
   * Checks a head against the endpoint's size limit, because some servers close the connection on a larger head.
   * @returns the problem, or `""` if the head fits.
   */
  headFault(block: Buffer): string {
    const limit = this.#maxHeaderBytes;
    if (block.length * MAX_EXPANSION <= limit) return "";
    const bytes = headerListBytes(block);
    return bytes <= limit ? "" : `it accepts ${limit} bytes of headers, and these have ${bytes}`;
  }

  openRequestStream(block: Buffer, isEnd: boolean, user: Http2ResponseReceiver): Http2Stream {
    const stream = new Http2Stream(this.#nextId, this, this.streamWindow, user.budget);
    stream.user = user;
    this.#nextId += 2;
    this.streams.set(stream.id, stream);
    this.#users.set(stream.id, user);
    this.#allowedSilence.lowerTo(user.maxSilenceMs);
    if (this.#nextId > MAX_STREAM_ID) this.leave();
    stream.headers(block, isEnd);
    stream.openWindow();
    return stream;
  }

  headers(id: number, bytes: Buffer, from: number, to: number, isEnd: boolean): void {
    const block = ResponseHeaderBlock.read(this.reader, bytes, from, to);
    if (block === undefined) throw undecodableBlockFault(this.reader);
    const stream = this.streams.get(id);
    if (stream === undefined || stream.hasPeerEnded) return;
    if (isEnd) stream.hasPeerEnded = true;
    if (block.refusedBy === "overload") this.#owner.lowerStreamLimit();
    this.#users.get(id)?.answered(block, isEnd);
    if (isEnd) stream.settle();
  }

  override forget(stream: Http2Stream): void {
    super.forget(stream);
    this.#users.delete(stream.id);
    this.idleSweeps = 0;
    const isSpent = this.#isLeaving || this.#restSweeps > 0;
    if (isSpent && this.streams.size === 0) this.connection.destroy();
    else this.#owner.changed(this);
  }

  resetSent(): void {
    this.#resetCount = (this.#resetCount + 1) % MAX_RESETS;
    if (this.#resetCount === 0) this.#restSweeps = REST_SWEEPS;
  }

  /** Called when a stream times out. Retires the connection if it has received nothing since that stream opened. */
  doubt(stream: Http2Stream): void {
    if (stream.id >= this.#lastHeardId) this.leave();
  }

  /** Stops opening streams, and closes the connection after the last open stream. */
  leave(): void {
    this.#isLeaving = true;
    if (this.streams.size === 0) this.connection.destroy();
  }

  protected override setting(setting: number, value: number): void {
    if (setting === MAX_CONCURRENT_STREAMS) this.#maxStreams = value;
    if (setting === MAX_HEADER_LIST_SIZE) this.#maxHeaderBytes = value;
    if (setting === ENABLE_CONNECT_PROTOCOL) this.acceptsWebSockets = value === 1;
  }

  protected settled(): void {
    if (this.#isReady) {
      this.#owner.changed(this);
      return;
    }
    this.#isReady = true;
    this.#cancelReadyTimeout();
    this.#owner.ready(this);
  }

  received(bytes: Buffer): boolean {
    this.#lastHeardId = this.#nextId;
    this.#liveness.heard();
    if (!this.#isReady && bytes.toString("latin1", 0, HTTP1.length) === HTTP1)
      this.connection.destroy("it speaks HTTP/1.1 on this port, and no HTTP/2");
    else this.read(bytes);
    return true;
  }

  endpointEnded(): void {
    this.connection.destroy("it closed the connection");
    this.closed(undefined);
  }

  drained(): void {
    this.#liveness.heard();
    this.output.isBlocked = false;
    this.flushBlocked();
  }

  secondPassed(): void {
    if (this.#restSweeps > 0) this.#restSweeps--;
    // One unread upload can use up the whole connection window of a server.
    const isStalled = this.sendWindow <= 0 && this.sentBytes === this.#sentBytesAtSweep;
    if (isStalled) this.#restSweeps ||= 1;
    this.#sentBytesAtSweep = this.sentBytes;
    if (this.streams.size === 0) this.#liveness.heard();
    else this.#checkLiveness();
  }

  #checkLiveness(): void {
    const liveness = this.#liveness;
    liveness.silentMs += SWEEP_INTERVAL_MS;
    if (!this.#allowedSilence.isExceeded(liveness.silentMs, this.#users)) return;
    const step = liveness.check();
    // Probe with an empty SETTINGS frame. It is acknowledged like a ping, but gRPC servers may close a connection
    // because of pings.
    if (step === "probe") this.output.frame(SETTINGS, 0, 0, NOTHING, 0, 0);
    if (step !== "give-up") return;
    const overdue = [...this.streams.values()].filter(
      ({ id }) => (this.#users.get(id)?.maxSilenceMs ?? 0) <= liveness.silentMs,
    );
    this.leave();
    const detail = `it did not answer a keepalive probe within ${PROBE_TIMEOUT_MS} ms`;
    for (const stream of overdue) this.failStream(stream, CANCEL, detail);
  }

  closed(error: Error | undefined): void {
    this.#isLeaving = true;
    this.#lose(error === undefined ? "it closed the connection" : errorText(error), 0, false);
  }

  protected peerLeaves(lastId: number, reason: string): void {
    this.#isLeaving = true;
    this.#lose(reason, lastId, true);
    if (this.streams.size === 0) this.connection.destroy(reason);
    this.#owner.changed(this);
  }

  protected breakOff({ code, message }: ConnectionFault): void {
    this.goAway(0, code, message);
    this.output.flush();
    const detail = `it violated the HTTP/2 protocol: ${message}`;
    this.connection.destroy(detail);
    this.#isLeaving = true;
    this.#lose(detail, 0, false);
  }

  /** Fails all streams with an id above `lastId`. @param isRefused true if the endpoint has not processed them */
  #lose(detail: string, lastId: number, isRefused: boolean): void {
    for (const stream of this.streams.values()) {
      if (stream.id <= lastId) continue;
      const { user } = stream;
      stream.close();
      user?.lost(detail, isRefused);
    }
  }
}
