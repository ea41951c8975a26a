import type { Socket } from "node:net";
import { FrameOutput } from "../http2/frame-output.ts";
import {
  CLOSE_FRAME,
  CREDIT_FRAME,
  DATA_FRAME,
  END_FRAME,
  FRAME_HEADER_BYTES,
  MAX_PAYLOAD_BYTES,
  RESET_FRAME,
} from "./frames.ts";
import type { MuxStream, MuxStreamParent } from "./mux-stream.ts";

/** Streams stop writing while the connection has more unsent bytes than this. */
const MAX_QUEUED_BYTES = 6 * 1024 * 1024;

/** The connection closes above this many unsent bytes. Only a peer that sends but never reads can reach the limit. */
const MAX_UNREAD_BYTES = 2 * MAX_QUEUED_BYTES;

/** The total number of bytes by which all stream windows may grow beyond their initial size. */
const SPARE_WINDOW_BYTES = 32 * 1024 * 1024;

const NOTHING = Buffer.alloc(0);

export abstract class MuxConnection implements MuxStreamParent {
  readonly output: FrameOutput;
  readonly remoteAddress: string | undefined;
  spareBytes = SPARE_WINDOW_BYTES;
  protected readonly streams = new Map<number, MuxStream>();
  protected readonly socket: Socket;
  /** The header of the current frame, followed by the payload if it is a CREDIT frame. */
  readonly #head = Buffer.alloc(FRAME_HEADER_BYTES + 4);
  #headLength = 0;
  /** The remaining byte count and the stream id of the current DATA frame. */
  #dataLeft = 0;
  #dataId = 0;

  constructor(socket: Socket) {
    this.socket = socket;
    this.output = new FrameOutput(socket);
    this.remoteAddress = socket.remoteAddress;
  }

  get isBlocked(): boolean {
    return this.output.unreadBytes > MAX_QUEUED_BYTES;
  }

  signal(type: number, id: number): void {
    this.output.frame(type, 0, id, NOTHING, 0, 0);
  }

  forget(stream: MuxStream): void {
    this.streams.delete(stream.id);
  }

  drained(): void {
    for (const stream of this.streams.values()) stream.credited(0);
  }

  /** Fails all streams. */
  closed(error: Error | undefined): void {
    const why = error ?? new Error("the connection was closed");
    for (const stream of this.streams.values()) stream.peerLeft(why);
  }

  /** @returns whether the frame is valid */
  protected abstract control(type: number, id: number): boolean;

  /** @param bytes a reused buffer, valid only during the call */
  protected read(bytes: Buffer): void {
    let at = 0;
    while (at < bytes.length && !this.socket.destroyed) {
      at = this.#dataLeft > 0 ? this.#readData(bytes, at) : this.#readHead(bytes, at);
    }
    if (this.output.unreadBytes > MAX_UNREAD_BYTES) this.#breakOff();
  }

  #readData(bytes: Buffer, at: number): number {
    const end = Math.min(bytes.length, at + this.#dataLeft);
    this.#dataLeft -= end - at;
    // The stream may have closed while this frame was in flight.
    const stream = this.streams.get(this.#dataId);
    if (stream?.received(bytes.subarray(at, end)) === false) this.#breakOff();
    return end;
  }

  #readHead(bytes: Buffer, from: number): number {
    const head = this.#head;
    let at = from;
    for (;;) {
      const wanted =
        this.#headLength >= FRAME_HEADER_BYTES && head[3] === CREDIT_FRAME
          ? head.length
          : FRAME_HEADER_BYTES;
      if (this.#headLength === wanted) break;
      if (at === bytes.length) return at;
      head[this.#headLength++] = bytes[at++] ?? 0;
    }
    this.#headLength = 0;
    if (!this.#frame(head[3] ?? 0, head.readUInt32BE(5), head.readUIntBE(0, 3))) this.#breakOff();
    return at;
  }

  /** @returns whether the frame is valid */
  #frame(type: number, id: number, length: number): boolean {
    if (type === DATA_FRAME) {
      this.#dataId = id;
      this.#dataLeft = length;
      return length <= MAX_PAYLOAD_BYTES;
    }
    if (length !== (type === CREDIT_FRAME ? 4 : 0)) return false;
    const stream = this.streams.get(id);
    if (type === CREDIT_FRAME) stream?.credited(this.#head.readUInt32BE(FRAME_HEADER_BYTES));
    else if (type === END_FRAME) stream?.peerEnded();
    else if (type === CLOSE_FRAME) stream?.peerLeft();
    else if (type === RESET_FRAME) stream?.peerLeft(new Error("the connection was reset"));
    else return this.control(type, id);
    return true;
  }

  #breakOff(): void {
    this.socket.destroy(new Error("it violated the protocol of shared connections"));
  }
}
