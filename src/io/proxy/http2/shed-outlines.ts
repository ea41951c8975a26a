import { startsWithBytes } from "./copy-bytes.ts";
import { HeaderReader } from "./header-reader.ts";
import { RequestBlock } from "./request-block.ts";
import type { RequestOrigin } from "./request-origin.ts";

const MAX_OUTLINES = 16;
const MAX_PREFIX_BYTES = 512;

/** The regular headers that decide whether and how a request is rejected. */
const KEPT = new Set(["content-type", "grpc-timeout", "proxy-authorization"]);

const scanner = new HeaderReader();

/**
 * Recognises requests that have the same pseudo-headers as one that was just shed. Parsing their other headers would be a large
 * part of rejecting them. An outline is a request block without those headers, so it must only be rejected and never be forwarded.
 */
export class ShedOutlines {
  readonly #reader: HeaderReader;
  readonly #origin: RequestOrigin;
  readonly #known: { readonly prefix: Buffer; readonly outline: RequestBlock }[] = [];

  /** @param reader of the connection. A block can be skipped only while no later block can refer to it. */
  constructor(reader: HeaderReader, origin: RequestOrigin) {
    this.#reader = reader;
    this.#origin = origin;
  }

  find(bytes: Buffer, from: number, to: number): RequestBlock | undefined {
    if (this.#known.length === 0 || this.#reader.hasTable) return undefined;
    for (const { prefix, outline } of this.#known)
      if (startsWithBytes(bytes, from, to, prefix)) return outline;
    return undefined;
  }

  /** Call it with a valid block that the connection has just read. */
  remember(bytes: Buffer, from: number, to: number): void {
    if (this.#known.length >= MAX_OUTLINES || this.#reader.hasTable) return;
    const kept: Buffer[] = [];
    let prefixEnd = from;
    scanner.begin(bytes, from, to);
    while (scanner.next()) {
      const { name, fieldStart, fieldEnd } = scanner;
      if (name.text.startsWith(":")) prefixEnd = fieldEnd;
      else if (KEPT.has(name.text)) kept.push(bytes.subarray(fieldStart, fieldEnd));
    }
    if (prefixEnd - from > MAX_PREFIX_BYTES) return;
    const block = Buffer.concat([bytes.subarray(from, prefixEnd), ...kept]);
    const outline = RequestBlock.read(scanner, block, 0, block.length, this.#origin);
    // Without `:authority`, the pseudo-headers do not identify the service.
    if (outline?.host) this.#known.push({ prefix: block.subarray(0, prefixEnd - from), outline });
  }

  clear(): void {
    this.#known.length = 0;
  }
}
