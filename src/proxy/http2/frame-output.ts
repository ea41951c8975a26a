import type { Socket } from "node:net";
import { ioBatch } from "../connections/io-batch.ts";
import { mustAwaitDrain, writeReusableBytes } from "../connections/socket-writer.ts";
import { copyBytes } from "./copy-bytes.ts";
import { CONTINUATION, END_HEADERS, FRAME_HEAD_BYTES, HEADERS, MAX_FRAME_BYTES } from "./frames.ts";

/** Room for several full frames. A full buffer is sent at once. */
const BUFFER_BYTES = 64 * 1024;

/**
 * A size update that sets the dynamic table to 0, because no block uses the table. The update is required if the peer
 * allows less than the default size. Source: RFC 7541, 4.2.
 */
const NO_TABLE = Buffer.from([0x20]);

/** Free buffers. A buffer is returned as soon as the kernel has copied its bytes, which is usually at once. */
const spares: Buffer[] = [];

/** The maximum number of free buffers: as many as one event loop turn fills under load. */
const MAX_SPARES = 96;

/**
 * Buffers the frames for one peer, and sends them with one system call at the end of the event loop turn. This saves
 * most of the work under load.
 */
export class FrameOutput {
  /** Whether data should wait, because the peer does not read. */
  isBlocked = false;
  readonly #socket: Socket;
  #buffer: Buffer | undefined;
  #length = 0;
  #hasHeaders = false;

  constructor(socket: Socket) {
    this.#socket = socket;
  }

  get unreadBytes(): number {
    return this.#socket.writableLength;
  }

  /** @param payload is copied. */
  frame(type: number, flags: number, id: number, payload: Buffer, from: number, to: number): void {
    const length = to - from;
    const out = this.#room(FRAME_HEAD_BYTES + length);
    let at = this.#length;
    out[at++] = length >> 16;
    out[at++] = length >> 8;
    out[at++] = length;
    out[at++] = type;
    out[at++] = flags;
    out[at++] = id >>> 24;
    out[at++] = id >> 16;
    out[at++] = id >> 8;
    out[at++] = id;
    copyBytes(payload, from, to, out, at);
    this.#length = at + length;
  }

  /** Writes a header block in as many frames as needed. @param flags of the first one, without END_HEADERS. */
  headers(flags: number, id: number, fields: Buffer): void {
    const block = this.#hasHeaders ? fields : Buffer.concat([NO_TABLE, fields]);
    this.#hasHeaders = true;
    const end = block.length;
    if (end <= MAX_FRAME_BYTES) {
      this.frame(HEADERS, flags | END_HEADERS, id, block, 0, end);
      return;
    }
    this.frame(HEADERS, flags, id, block, 0, MAX_FRAME_BYTES);
    for (let from = MAX_FRAME_BYTES; from < end; from += MAX_FRAME_BYTES) {
      const to = Math.min(end, from + MAX_FRAME_BYTES);
      this.frame(CONTINUATION, to === end ? END_HEADERS : 0, id, block, from, to);
    }
  }

  /** Writes a frame whose payload is one 32-bit number. */
  number(type: number, id: number, value: number): void {
    const out = this.#room(FRAME_HEAD_BYTES + 4);
    let at = this.#length;
    out[at++] = 0;
    out[at++] = 0;
    out[at++] = 4;
    out[at++] = type;
    out[at++] = 0;
    at = out.writeUInt32BE(id, at);
    this.#length = out.writeUInt32BE(value, at);
  }

  bytes(bytes: Buffer): void {
    this.#room(bytes.length);
    this.#length += bytes.copy(this.#buffer ?? bytes, this.#length);
  }

  /** Sends the buffered frames now instead of at the end of the turn. */
  flush(): void {
    const buffer = this.#buffer;
    if (buffer === undefined) return;
    const length = this.#length;
    this.#buffer = undefined;
    this.#length = 0;
    if (!this.#socket.writable) return;
    const bytes = buffer.subarray(0, length);
    const release = (): void => void (spares.length < MAX_SPARES && spares.push(buffer));
    // If the socket has queued bytes, as is common with TLS, release the buffer only after the write completes.
    if (this.#socket.writableLength > 0) this.#socket.write(bytes, (error) => error || release());
    else if (writeReusableBytes(this.#socket, bytes)) release();
    this.isBlocked = mustAwaitDrain(this.#socket);
  }

  /** @returns the buffer, with room for `bytes` after `#length`. */
  #room(bytes: number): Buffer {
    if (this.#buffer !== undefined && this.#length + bytes > BUFFER_BYTES) this.flush();
    if (this.#buffer === undefined) {
      this.#buffer = spares.pop() ?? Buffer.allocUnsafeSlow(BUFFER_BYTES);
      ioBatch.open();
      ioBatch.frames.add(this);
    }
    return this.#buffer;
  }
}
