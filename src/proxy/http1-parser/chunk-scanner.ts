import { isFieldNameChar, isFieldValueChar } from "./head-fields.ts";

const LF = 10;
const CR = 13;
const SEMICOLON = 59;
const COLON = 58;

/** Limits a chunk's size to below 2^48, which fits a number exactly and exceeds any real chunk. */
const MAX_SIZE_DIGITS = 12;

/** The limit for all chunk extensions of a body, so that parsing stays cheap. Real extensions hold at most a signature. */
const MAX_EXTENSION_BYTES = 16 * 1024;

/** The same limit as for a request head. */
const MAX_TRAILER_BYTES = 32 * 1024;

/** Trailers that would change the message's length, if a recipient merges them with the head. Source: RFC 9110, 6.5.1. */
const FRAMING = /^(?:content-length|transfer-encoding)$/i;

/** Trailers that could change a request's target after routing, if a recipient merges them with the head. */
const ROUTING =
  /^(?:host|connection|te|upgrade|authorization|proxy-.*|cookie|x-forwarded-.*|x[-_]weir[-_].*)$/i;

export function isForbiddenTrailer(name: string, isRequest: boolean): boolean {
  return FRAMING.test(name) || (isRequest && ROUTING.test(name));
}

type Part =
  | "size"
  | "extension"
  | "size-end"
  | "data"
  | "data-cr"
  | "data-lf"
  | "trailer-name"
  | "trailer-value"
  | "trailer-end"
  | "last-lf";

/**
 * Finds the end of a chunked body that arrives in pieces. Rejects everything that another recipient could
 * interpret differently. Source: RFC 9112, 7.1.
 */
export class ChunkScanner {
  isDone = false;
  /** The bytes after the last chunk: complete lines as received, including the empty one. */
  trailers = "";
  /** Why the body is invalid; `""` while it is valid. */
  fault = "";
  /** The size of the chunk data so far, without the chunk framing. */
  contentBytes = 0;
  #part: Part = "size";
  /** The chunk size while its digits are parsed; afterwards, the chunk's remaining bytes. */
  #left = 0;
  #digits = 0;
  #extensionBytes = 0;
  #trailerBytes = 0;
  #trailerName = "";
  readonly #isRequest: boolean;

  /** @param isRequest also rejects trailers that could change the target of a request. */
  constructor(isRequest: boolean) {
    this.#isRequest = isRequest;
  }

  /**
   * @param data receives start and end of each run of content, without the framing.
   * @returns the position after the bytes that belong to the body: the end of `bytes` unless `isDone`.
   */
  scan(bytes: Uint8Array, from: number, data?: number[]): number {
    let at = from;
    while (at < bytes.length && !this.isDone) {
      if (this.#part === "data") {
        const end = Math.min(bytes.length, at + this.#left);
        data?.push(at, end);
        this.contentBytes += end - at;
        this.#left -= end - at;
        at = end;
        if (this.#left === 0) this.#part = "data-cr";
        continue;
      }
      this.#read(bytes[at] ?? 0);
      if (this.fault !== "") return at;
      at++;
    }
    return at;
  }

  #read(code: number): void {
    switch (this.#part) {
      case "size":
        this.#readSize(code);
        return;
      case "extension":
        this.#extensionBytes++;
        if (code === CR) this.#part = "size-end";
        else if (!isFieldValueChar(code))
          this.fault = "a chunk's extension holds a control character";
        else if (this.#extensionBytes > MAX_EXTENSION_BYTES) {
          this.fault = "the chunks' extensions are too long";
        }
        return;
      case "size-end":
        this.#expect(code, LF, this.#left > 0 ? "data" : "trailer-name");
        return;
      case "data-cr":
        this.#expect(code, CR, "data-lf");
        return;
      case "data-lf":
        this.#digits = 0;
        this.#expect(code, LF, "size");
        return;
      default:
        this.#readTrailer(code);
    }
  }

  #readSize(code: number): void {
    const digit = hexDigit(code);
    if (digit >= 0) {
      this.#left = this.#left * 16 + digit;
      this.#digits++;
      if (this.#digits > MAX_SIZE_DIGITS) this.fault = "a chunk's size is too large";
    } else if (this.#digits > 0 && code === CR) this.#part = "size-end";
    else if (this.#digits > 0 && code === SEMICOLON) this.#part = "extension";
    else this.fault = "a chunk's size is not a hexadecimal number";
  }

  #readTrailer(code: number): void {
    this.#trailerBytes++;
    this.trailers += String.fromCharCode(code);
    if (this.#trailerBytes > MAX_TRAILER_BYTES) this.fault = "the trailers are too long";
    switch (this.#part) {
      case "trailer-name":
        this.#readTrailerName(code);
        return;
      case "trailer-value":
        if (code === CR) this.#part = "trailer-end";
        else if (!isFieldValueChar(code)) this.fault = "a trailer holds a control character";
        return;
      case "trailer-end":
        this.#expect(code, LF, "trailer-name");
        return;
      default:
        this.#expect(code, LF, "last-lf");
        this.isDone = this.fault === "";
    }
  }

  #readTrailerName(code: number): void {
    if (isFieldNameChar(code)) {
      this.#trailerName += String.fromCharCode(code);
      return;
    }
    const name = this.#trailerName;
    this.#trailerName = "";
    if (name === "" && code === CR) this.#part = "last-lf";
    else if (name === "" || code !== COLON)
      this.fault = "a line after the last chunk is not a trailer";
    else if (isForbiddenTrailer(name, this.#isRequest)) this.fault = `${name} cannot be a trailer`;
    else this.#part = "trailer-value";
  }

  #expect(code: number, expected: number, next: Part): void {
    if (code === expected) this.#part = next;
    else this.fault = "a chunk does not end where its size says";
  }
}

function hexDigit(code: number): number {
  if (code >= 48 && code <= 57) return code - 48;
  const letter = code | 32;
  return letter >= 97 && letter <= 102 ? letter - 87 : -1;
}
