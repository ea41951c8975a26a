import { ChunkScanner } from "./chunk-scanner.ts";

/**
 * Parses a Content-Length without sign or leading zeros. The 15 digits (about 2^49) fit a number exactly.
 * @returns NaN for any other text
 */
export function parseBodyLength(text: string, start = 0, end = text.length): number {
  if (end <= start || end - start > 15) return Number.NaN;
  let length = 0;
  for (let at = start; at < end; at++) {
    const digit = text.charCodeAt(at) - 48;
    if (digit < 0 || digit > 9 || (length === 0 && at > start)) return Number.NaN;
    length = 10 * length + digit;
  }
  return length;
}

/** How the end of a body is determined. Source: RFC 9112, 6.3. */
export type BodyKind = "none" | "length" | "chunked" | "until-close";

/** Finds the end of a body that arrives in pieces. */
export class BodyFraming {
  readonly kind: BodyKind;
  /** The body's length in bytes if `kind` is `length`; otherwise 0. */
  readonly length: number;
  isDone: boolean;
  #left: number;
  readonly #chunks: ChunkScanner | undefined;

  /** @param isRequest applies the stricter rules for trailers of requests. */
  constructor(kind: BodyKind, length = 0, isRequest = false) {
    this.kind = kind;
    this.length = length;
    this.isDone = kind === "none" || (kind === "length" && length === 0);
    this.#left = length;
    this.#chunks = kind === "chunked" ? new ChunkScanner(isRequest) : undefined;
  }

  /** Why the body is invalid; `""` while it is valid. */
  get fault(): string {
    return this.#chunks?.fault ?? "";
  }

  /** A lower bound of the body's size: the declared length, or the chunk data received so far. */
  get leastBytes(): number {
    return this.#chunks?.contentBytes ?? this.length;
  }

  /** The trailer lines of a chunked body; `""` if there are none. */
  get trailers(): string {
    return this.#chunks?.trailers.slice(0, -2) ?? "";
  }

  /**
   * Consumes the body's bytes in `bytes`, starting at `from`.
   * @param data receives the start and end of each run of content; only for chunked bodies.
   * @returns the position after the bytes that belong to the body.
   */
  take(bytes: Uint8Array, from: number, data?: number[]): number {
    if (this.isDone) return from;
    if (this.#chunks !== undefined) {
      const end = this.#chunks.scan(bytes, from, data);
      this.isDone = this.#chunks.isDone;
      return end;
    }
    if (this.kind === "until-close") return bytes.length;
    const end = Math.min(bytes.length, from + this.#left);
    this.#left -= end - from;
    this.isDone = this.#left === 0;
    return end;
  }
}

/** Shared by all messages without a body. */
export const NO_BODY = new BodyFraming("none");
