import { headerBlockFields } from "../http2/block-fields.ts";

const LINE_END = Buffer.from("\r\n");

/** Formats a self-contained HPACK block as HTTP/1.1 header lines. @param without the name of a field to omit. */
export function headerBlockToLines(block: Buffer, without = ""): string {
  let lines = "";
  for (const [name, value] of headerBlockFields(block)) {
    if (name !== ":status" && name !== without) lines += `${name}: ${value}\r\n`;
  }
  return lines;
}

/** @param part must not be empty. */
export function encodeBodyChunk(part: Buffer): Buffer {
  return Buffer.concat([Buffer.from(`${part.length.toString(16)}\r\n`), part, LINE_END]);
}

/** @param trailers a self-contained HPACK block. */
export function encodeLastChunk(trailers?: Buffer): Buffer {
  return Buffer.from(
    `0\r\n${trailers === undefined ? "" : headerBlockToLines(trailers)}\r\n`,
    "latin1",
  );
}
