import type { Socket } from "node:net";
import { COST_OF_RESET, FloodGuard } from "./flood-guard.ts";
import { FrameOutput } from "./frame-output.ts";
import { FrameReader, type FrameUser } from "./frame-reader.ts";
import {
  ACK,
  COMPRESSION_ERROR,
  ConnectionFault,
  DEFAULT_WINDOW,
  ENHANCE_YOUR_CALM,
  FLOW_CONTROL_ERROR,
  FRAME_SIZE_ERROR,
  GOAWAY,
  HEADER_TABLE_SIZE,
  INITIAL_WINDOW_SIZE,
  MAX_CONCURRENT_STREAMS,
  MAX_WINDOW,
  NO_ERROR,
  PING,
  PRIORITY,
  PROTOCOL_ERROR,
  PUSH_PROMISE,
  RST_STREAM,
  SETTINGS,
  WINDOW_UPDATE,
} from "./frames.ts";
import { HeaderReader } from "./header-reader.ts";
import type { Http2Stream, StreamCarrier } from "./http2-stream.ts";

/** Practically unlimited, because streams have their own windows, and a blocked one must not block others. */
const CONNECTION_WINDOW = 2 ** 30;

/** Limits unread frames other than DATA, which have no flow control: heads of responses, and answers to pings. */
const MAX_UNREAD_BYTES = 4 * 1024 * 1024;

/** Updating this many streams costs as much as one useless frame. */
const STREAMS_A_COST = 50;

const NOTHING = Buffer.alloc(0);

/** The common part of connections to clients and endpoints: frames, flow control, and settings. */
export abstract class Http2Connection implements FrameUser, StreamCarrier {
  abstract readonly answers: boolean;
  readonly output: FrameOutput;
  readonly streams = new Map<number, Http2Stream>();
  readonly blocked = new Set<Http2Stream>();
  heldBytes = 0;
  sendWindow = DEFAULT_WINDOW;
  /** Initial send window of new streams, as set by the peer. */
  streamWindow = DEFAULT_WINDOW;
  /** The peer's limit of concurrent streams. Starts with the recommended minimum. Source: RFC 9113, 6.5.2. */
  maxStreams = 100;
  protected readonly reader = new HeaderReader();
  protected readonly guard = new FloodGuard();
  readonly #frames = new FrameReader(this);
  #uncredited = 0;

  constructor(socket: Socket) {
    this.output = new FrameOutput(socket);
  }

  abstract headers(id: number, bytes: Buffer, from: number, to: number, isEnd: boolean): void;

  /** The peer will not process streams above `lastId`. @param reason its error code and message. */
  protected abstract peerLeaves(lastId: number, reason: string): void;

  /** The peer answered a ping. */
  protected pinged(): void {}

  /** Ends the connection because of a protocol error of the peer. */
  protected abstract breakOff(fault: ConnectionFault): void;

  forget(stream: Http2Stream): void {
    this.streams.delete(stream.id);
    if (stream.isAnswered) this.guard.earn();
  }

  carried(): void {
    this.guard.earnByData();
  }

  /** Sends this side's settings. @param settings pairs of identifier and value. */
  protected greet(settings: readonly (readonly [setting: number, value: number])[]): void {
    // Without a dynamic table, blocks are self-contained and can be forwarded unchanged.
    const all = [[HEADER_TABLE_SIZE, 0] as const, ...settings];
    const payload = Buffer.allocUnsafe(all.length * 6);
    let at = 0;
    for (const [setting, value] of all) {
      at = payload.writeUInt16BE(setting, at);
      at = payload.writeUInt32BE(value, at);
    }
    this.output.frame(SETTINGS, 0, 0, payload, 0, payload.length);
    this.output.number(WINDOW_UPDATE, 0, CONNECTION_WINDOW - DEFAULT_WINDOW);
  }

  /** @param bytes are borrowed: copy what you keep. */
  protected read(bytes: Buffer, from = 0): void {
    try {
      this.#frames.read(bytes, from);
      if (this.output.unreadBytes > MAX_UNREAD_BYTES) {
        throw new ConnectionFault(ENHANCE_YOUR_CALM, "it does not read what it is sent");
      }
    } catch (error) {
      if (!(error instanceof ConnectionFault)) throw error;
      this.breakOff(error);
    }
  }

  protected goAway(lastId: number, code: number, message = ""): void {
    const text = Buffer.from(message);
    const payload = Buffer.allocUnsafe(8 + text.length);
    payload.writeUInt32BE(lastId, 0);
    payload.writeUInt32BE(code, 4);
    text.copy(payload, 8);
    this.output.frame(GOAWAY, 0, 0, payload, 0, payload.length);
  }

  /** Sends waiting data, after the peer has opened its window. */
  protected flushBlocked(): void {
    for (const stream of this.blocked) {
      if (this.sendWindow <= 0 || this.output.isBlocked) return;
      stream.flush();
    }
  }

  data(id: number, bytes: Buffer, from: number, to: number, padding: number, isEnd: boolean): void {
    const length = to - from + padding;
    if (length === 0 && !isEnd) this.guard.spend();
    this.#credit(length);
    const stream = this.streams.get(id);
    // A late frame for a closed stream.
    if (stream === undefined || stream.hasPeerEnded) return;
    if (!stream.takes(length)) {
      throw new ConnectionFault(FLOW_CONTROL_ERROR, "more data arrived than the window allows");
    }
    if (to > from) this.carried();
    if (padding > 0) stream.credit(padding);
    if (isEnd) stream.hasPeerEnded = true;
    stream.user?.data(bytes, from, to, isEnd);
    if (isEnd) stream.settle();
  }

  control(type: number, flags: number, id: number, bytes: Buffer, from: number, to: number): void {
    switch (type) {
      case WINDOW_UPDATE:
        this.#widen(id, uint32(bytes, from, to) & MAX_WINDOW);
        return;
      case RST_STREAM:
        this.#reset(id, uint32(bytes, from, to));
        return;
      case PING:
        if ((flags & ACK) !== 0) this.pinged();
        else this.#pong(bytes, from, to);
        return;
      case SETTINGS:
        if ((flags & ACK) === 0) this.#obey(bytes, from, to);
        return;
      case GOAWAY:
        this.#peerLeaves(bytes, from, to);
        return;
      case PRIORITY:
        this.guard.spend();
        return;
      case PUSH_PROMISE:
        throw new ConnectionFault(PROTOCOL_ERROR, "server push is not allowed");
      default:
        // Unknown frame types are ignored. Source: RFC 9113, 4.1.
        this.guard.spend();
    }
  }

  #credit(length: number): void {
    this.#uncredited += length;
    if (this.#uncredited < CONNECTION_WINDOW / 4) return;
    this.output.number(WINDOW_UPDATE, 0, this.#uncredited);
    this.#uncredited = 0;
  }

  #widen(id: number, by: number): void {
    // Tiny updates are a sign of a flood.
    if (by < 128) this.guard.spend();
    if (id === 0) {
      this.sendWindow += by;
      if (by === 0 || this.sendWindow > MAX_WINDOW) throw wrongWindow();
      this.flushBlocked();
      return;
    }
    const stream = this.streams.get(id);
    if (stream === undefined) return;
    stream.sendWindow += by;
    if (by === 0 || stream.sendWindow > MAX_WINDOW) throw wrongWindow();
    if (stream.isHolding) stream.flush();
  }

  #reset(id: number, code: number): void {
    if (id === 0) throw new ConnectionFault(PROTOCOL_ERROR, "a connection cannot be reset");
    const stream = this.streams.get(id);
    if (stream === undefined) {
      this.guard.spend();
      return;
    }
    stream.hasPeerEnded = true;
    const { user } = stream;
    stream.close();
    user?.reset(code);
    if (!stream.isAnswered) this.guard.spend(COST_OF_RESET);
  }

  #pong(bytes: Buffer, from: number, to: number): void {
    if (to - from !== 8) throw wrongSize("PING");
    this.guard.spend();
    this.output.frame(PING, ACK, 0, bytes, from, to);
  }

  #obey(bytes: Buffer, from: number, to: number): void {
    if ((to - from) % 6 !== 0) throw wrongSize("SETTINGS");
    this.guard.spend();
    let window = this.streamWindow;
    for (let at = from; at < to; at += 6) {
      const value = bytes.readUInt32BE(at + 2);
      const setting = bytes.readUInt16BE(at);
      if (setting === MAX_CONCURRENT_STREAMS) this.maxStreams = value;
      // Ignores unknown settings, and those that do not affect sending.
      if (setting === INITIAL_WINDOW_SIZE) window = value;
    }
    // Sent before any waiting data, because the peer applies the new window from this point on.
    this.output.frame(SETTINGS, ACK, 0, NOTHING, 0, 0);
    if (window !== this.streamWindow) this.#changeWindows(window);
    this.settled();
  }

  /** The peer's settings have arrived. */
  protected settled(): void {}

  /** Called once per frame, however many settings it contains. Has a cost, because it updates every stream. */
  #changeWindows(size: number): void {
    if (size > MAX_WINDOW) throw wrongWindow();
    this.guard.spend(Math.ceil(this.streams.size / STREAMS_A_COST));
    const change = size - this.streamWindow;
    this.streamWindow = size;
    for (const stream of this.streams.values()) {
      stream.sendWindow += change;
      if (stream.isHolding) stream.flush();
    }
  }

  #peerLeaves(bytes: Buffer, from: number, to: number): void {
    if (to - from < 8) throw wrongSize("GOAWAY");
    const code = bytes.readUInt32BE(from + 4);
    const text = bytes.toString("latin1", from + 8, Math.min(to, from + 200));
    const reason = code === NO_ERROR ? "it closes the connection" : `error ${code} ${text}`.trim();
    this.peerLeaves(bytes.readUInt32BE(from) & MAX_WINDOW, reason);
  }
}

/** An undecodable header block ends the connection, because later blocks may refer to it. */
export function unreadable({ fault }: HeaderReader): ConnectionFault {
  return new ConnectionFault(COMPRESSION_ERROR, `a header block cannot be read: ${fault}`);
}

function uint32(bytes: Buffer, from: number, to: number): number {
  if (to - from !== 4) throw wrongSize("control");
  return bytes.readUInt32BE(from);
}

function wrongSize(name: string): ConnectionFault {
  return new ConnectionFault(FRAME_SIZE_ERROR, `a ${name} frame has the wrong size`);
}

function wrongWindow(): ConnectionFault {
  return new ConnectionFault(FLOW_CONTROL_ERROR, "a window is too large, or a window update is 0");
}
