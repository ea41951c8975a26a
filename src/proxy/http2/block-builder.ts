import { copyBytes } from "./copy-bytes.ts";
import type { HeaderReader } from "./header-reader.ts";

/**
 * Encodes a field without indexing. Source: RFC 7541, 6.2.2.
 *
 * @param name in lower case.
 * @param value one character per byte.
 */
export function encodeLiteralField(name: string, value: string): Buffer {
  const bytes = Buffer.allocUnsafe(name.length + value.length + 12);
  let end = 0;
  bytes[end++] = 0;
  end = writeText(bytes, end, name);
  return bytes.subarray(0, writeText(bytes, end, value));
}

function writeText(bytes: Buffer, from: number, text: string): number {
  let at = from;
  let rest = text.length;
  if (rest < 0x7f) bytes[at++] = rest;
  else {
    bytes[at++] = 0x7f;
    for (rest -= 0x7f; rest >= 0x80; rest >>>= 7) bytes[at++] = (rest & 0x7f) | 0x80;
    bytes[at++] = rest;
  }
  return at + bytes.write(text, at, "latin1");
}

/** Limits headers and trailers, which carry gRPC's metadata. Source: Node's limit; Envoy's default is 60 KiB. */
export const MAX_HEADER_BYTES = 64 * 1024;

export const HEADERS_TOO_LARGE_MESSAGE = `its headers are too large: the limit is ${MAX_HEADER_BYTES} bytes`;

const room = Buffer.allocUnsafeSlow(MAX_HEADER_BYTES);

/**
 * Rewrites a header block for another connection. Consecutive forwarded fields are copied together, so most blocks need
 * a single copy. One builder is shared, because blocks are built synchronously.
 */
export class HeaderBlockBuilder {
  length = 0;
  isOverfull = false;
  #source: Buffer = room;
  #runStart = -1;

  begin(source: Buffer): void {
    this.length = 0;
    this.isOverfull = false;
    this.#source = source;
    this.#runStart = -1;
  }

  /** Returns the position that the reader's current field would have in the new block. */
  positionOf(reader: HeaderReader): number {
    return this.length + (this.#runStart === -1 ? 0 : reader.fieldStart - this.#runStart);
  }

  keep(reader: HeaderReader): void {
    if (!reader.isPortable) {
      this.drop(reader);
      this.add(encodeLiteralField(reader.name.text, reader.value));
    } else if (this.#runStart === -1) this.#runStart = reader.fieldStart;
  }

  drop(reader: HeaderReader): void {
    this.#endRun(reader.fieldStart);
  }

  /** Copies the last pending range of kept fields. Call it when the reader has reached the end of the block. */
  finishCopy(reader: HeaderReader): void {
    this.#endRun(reader.fieldEnd);
  }

  add(bytes: Buffer, from = 0, to = bytes.length): void {
    if (this.length + to - from > MAX_HEADER_BYTES) {
      this.isOverfull = true;
      return;
    }
    copyBytes(bytes, from, to, room, this.length);
    this.length += to - from;
  }

  /** @param suffix an encoded field that does not count towards the size limit */
  finish(suffix?: Buffer): Buffer {
    const block = Buffer.allocUnsafe(this.length + (suffix?.length ?? 0));
    copyBytes(room, 0, this.length, block, 0);
    if (suffix !== undefined) block.set(suffix, this.length);
    return block;
  }

  #endRun(end: number): void {
    if (this.#runStart !== -1) this.add(this.#source, this.#runStart, end);
    this.#runStart = -1;
  }
}

export const sharedBlockBuilder = new HeaderBlockBuilder();
