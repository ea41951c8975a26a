import { checkStreamPriority } from "./control-frames.ts";
import {
  CONTINUATION,
  ConnectionFault,
  DATA,
  END_HEADERS,
  END_STREAM,
  ENHANCE_YOUR_CALM,
  FRAME_HEAD_BYTES,
  FRAME_SIZE_ERROR,
  HEADERS,
  MAX_FRAME_BYTES,
  PADDED,
  PRIORITY_FLAG,
  PROTOCOL_ERROR,
} from "./frames.ts";

/**
 * Twice the header size limit. Headers between the two limits fail only their own request. A larger block cannot be
 * read completely, so it ends the connection, which several clients may share.
 */
const MAX_BLOCK_BYTES = 128 * 1024;

/** Limits the number of frames in a header block, because empty frames never reach the size limit. */
const MAX_CONTINUATIONS = 32;

/** Partial frames of at least this size use a pooled buffer. Node allocates smaller buffers from its own pool. */
const MIN_SPARE_BYTES = 4 * 1024;

/** Free buffers for incomplete frames, which are common: nearly every full-size frame spans two TLS records. */
const spares: Buffer[] = [];

const MAX_SPARES = 64;

/** Receives the parsed frames. The methods may throw a ConnectionFault. */
export interface FrameHandler {
  /** @param padding number of bytes that count only for flow control. */
  data(id: number, bytes: Buffer, from: number, to: number, padding: number, isEnd: boolean): void;
  headers(id: number, bytes: Buffer, from: number, to: number, isEnd: boolean): void;
  /** Receives every frame other than DATA and headers. */
  control(type: number, flags: number, id: number, bytes: Buffer, from: number, to: number): void;
}

/** Splits the bytes of a connection into frames, joins header blocks and removes padding. */
export class FrameReader {
  readonly #user: FrameHandler;
  #partial: Buffer | undefined;
  #partialLength = 0;
  #spare: Buffer | undefined;
  /** A header block that continues in the next frame. */
  #block: Buffer | undefined;
  #blockId = 0;
  #blockFlags = 0;
  #continuations = 0;

  constructor(user: FrameHandler) {
    this.#user = user;
  }

  /** @param bytes valid only during the call. @throws ConnectionFault */
  read(bytes: Buffer, start = 0): void {
    let at = this.#partial === undefined ? start : this.#complete(bytes, start);
    while (bytes.length - at >= FRAME_HEAD_BYTES) {
      const end = at + FRAME_HEAD_BYTES + payloadLength(bytes, at);
      if (end > bytes.length) break;
      this.#frame(bytes, at, end);
      at = end;
    }
    if (at < bytes.length) this.#keep(bytes, at);
  }

  #keep(bytes: Buffer, at: number): void {
    const isHeadThere = bytes.length - at >= FRAME_HEAD_BYTES;
    const size = isHeadThere ? payloadLength(bytes, at) : 0;
    this.#partial = this.#roomFor(size);
    this.#partialLength = bytes.copy(this.#partial, 0, at);
  }

  /** Completes a frame that started earlier. @returns the position after it. */
  #complete(bytes: Buffer, start: number): number {
    let at = start;
    for (let partial = this.#partial; partial !== undefined; partial = this.#partial) {
      const size = bytes.copy(partial, this.#partialLength, at);
      at += size;
      this.#partialLength += size;
      if (this.#partialLength < partial.length) return at;
      const length = payloadLength(partial, 0);
      if (partial.length === FRAME_HEAD_BYTES && length > 0) {
        // The frame header is now complete, and gives the length of the payload.
        this.#partial = this.#roomFor(length);
        partial.copy(this.#partial);
        continue;
      }
      this.#partial = undefined;
      const spare = this.#spare;
      this.#spare = undefined;
      this.#frame(partial, 0, partial.length);
      if (spare !== undefined && spares.length < MAX_SPARES) spares.push(spare);
    }
    return at;
  }

  #roomFor(payloadBytes: number): Buffer {
    const size = FRAME_HEAD_BYTES + payloadBytes;
    if (size < MIN_SPARE_BYTES) return Buffer.allocUnsafe(size);
    this.#spare = spares.pop() ?? Buffer.allocUnsafeSlow(FRAME_HEAD_BYTES + MAX_FRAME_BYTES);
    return this.#spare.subarray(0, size);
  }

  #frame(bytes: Buffer, at: number, end: number): void {
    const type = bytes[at + 3] ?? 0;
    const flags = bytes[at + 4] ?? 0;
    const id = bytes.readUInt32BE(at + 5) & 0x7fffffff;
    const from = at + FRAME_HEAD_BYTES;
    if (this.#block !== undefined) this.#continue(this.#block, type, flags, id, bytes, from, end);
    else if (id === 0 && (type === DATA || type === HEADERS))
      throw new ConnectionFault(PROTOCOL_ERROR, "a DATA or HEADERS frame refers to stream 0");
    else if (type === DATA) this.#data(flags, id, bytes, from, end);
    else if (type === HEADERS) this.#headers(flags, id, bytes, from, end);
    else if (type === CONTINUATION) {
      throw new ConnectionFault(
        PROTOCOL_ERROR,
        "a CONTINUATION frame does not follow a header block",
      );
    } else this.#user.control(type, flags, id, bytes, from, end);
  }

  #data(flags: number, id: number, bytes: Buffer, from: number, end: number): void {
    const isEnd = (flags & END_STREAM) !== 0;
    if ((flags & PADDED) === 0) {
      this.#user.data(id, bytes, from, end, 0, isEnd);
      return;
    }
    const to = unpadded(bytes, from, end);
    this.#user.data(id, bytes, from + 1, to, end - to + 1, isEnd);
  }

  #headers(flags: number, id: number, bytes: Buffer, from: number, end: number): void {
    let start = from;
    let to = end;
    if ((flags & PADDED) !== 0) {
      to = unpadded(bytes, from, end);
      start++;
    }
    if ((flags & PRIORITY_FLAG) !== 0) start += 5;
    if (start > to) throw new ConnectionFault(PROTOCOL_ERROR, "a HEADERS frame is too short");
    if ((flags & PRIORITY_FLAG) !== 0) checkStreamPriority(id, bytes, start - 5);
    if ((flags & END_HEADERS) !== 0) {
      this.#user.headers(id, bytes, start, to, (flags & END_STREAM) !== 0);
      return;
    }
    this.#block = Buffer.from(bytes.subarray(start, to));
    this.#blockId = id;
    this.#blockFlags = flags;
    this.#continuations = 0;
  }

  #continue(
    block: Buffer,
    type: number,
    flags: number,
    id: number,
    bytes: Buffer,
    from: number,
    to: number,
  ): void {
    if (type !== CONTINUATION || id !== this.#blockId) {
      throw new ConnectionFault(PROTOCOL_ERROR, "another frame interrupts a header block");
    }
    this.#continuations++;
    if (block.length + to - from > MAX_BLOCK_BYTES || this.#continuations > MAX_CONTINUATIONS) {
      throw new ConnectionFault(
        ENHANCE_YOUR_CALM,
        `a header block is larger than ${MAX_BLOCK_BYTES} bytes, or in too many pieces`,
      );
    }
    const joined = Buffer.concat([block, bytes.subarray(from, to)]);
    this.#block = joined;
    if ((flags & END_HEADERS) === 0) return;
    this.#block = undefined;
    this.#user.headers(id, joined, 0, joined.length, (this.#blockFlags & END_STREAM) !== 0);
  }
}

function payloadLength(bytes: Buffer, at: number): number {
  const length = ((bytes[at] ?? 0) << 16) | ((bytes[at + 1] ?? 0) << 8) | (bytes[at + 2] ?? 0);
  if (length > MAX_FRAME_BYTES) {
    throw new ConnectionFault(FRAME_SIZE_ERROR, `a frame is larger than ${MAX_FRAME_BYTES} bytes`);
  }
  return length;
}

/** @returns the position of the padding, whose length is the first byte of the payload. */
function unpadded(bytes: Buffer, from: number, end: number): number {
  const to = end - (bytes[from] ?? 0);
  if (to <= from) throw new ConnectionFault(PROTOCOL_ERROR, "a frame is padded beyond its end");
  return to;
}
