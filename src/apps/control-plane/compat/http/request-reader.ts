import { NO_BODY } from "../../../../proxy/http1-parser/body-framing.ts";
import {
  type HeadParseError,
  RequestHead,
  readHeadText,
  skipLeadingEmptyLines,
} from "../../../../proxy/http1-parser/request-head.ts";

/** The body size limit. Even a registration with all of its metadata and checks takes only a few kilobytes. */
export const MAX_BODY_BYTES = 256 * 1_024;

const TOO_LARGE: HeadParseError = {
  status: 413,
  message: `the body is longer than ${MAX_BODY_BYTES} bytes`,
};

const NOTHING: Buffer = Buffer.alloc(0);

/** Splits a connection's bytes into requests: a head, then its whole body. Unusable after a parse error. */
export class RequestReader {
  #bytes = NOTHING;
  #at = 0;
  #framing = NO_BODY;
  /** Collects a body that arrives in pieces. One buffer needs far less memory than a list of tiny pieces. */
  #content = NOTHING;
  #contentBytes = 0;

  get unreadBytes(): number {
    return this.#bytes.length - this.#at;
  }

  add(bytes: Buffer): void {
    this.#bytes =
      this.unreadBytes === 0 ? bytes : Buffer.concat([this.#bytes.subarray(this.#at), bytes]);
    this.#at = 0;
  }

  /** Parses the next request head. @returns `undefined` while the head is incomplete */
  head(): RequestHead | HeadParseError | undefined {
    this.#moveTo(skipLeadingEmptyLines(this.#bytes, this.#at));
    const text = readHeadText(this.#bytes, this.#at);
    if (typeof text !== "string") return text;
    this.#moveTo(this.#at + text.length);
    const head = RequestHead.read(text);
    if (!(head instanceof RequestHead)) return head;
    if (head.contentLength > MAX_BODY_BYTES) return TOO_LARGE;
    this.#framing = head.bodyFraming();
    return head;
  }

  /** Reads the current request's body as UTF-8. @returns `undefined` while the body is incomplete */
  body(): string | HeadParseError | undefined {
    const framing = this.#framing;
    if (framing.isDone) return "";
    const bytes = this.#bytes;
    const start = this.#at;
    const runs: number[] = [];
    const end = framing.take(bytes, start, runs);
    this.#moveTo(end);
    if (framing.fault !== "") return { status: 400, message: framing.fault };
    if (framing.kind === "length") {
      if (end - start === framing.length) return bytes.toString("utf8", start, end);
      runs.push(start, end);
    }
    for (let run = 0; run < runs.length; run += 2) {
      const piece = bytes.subarray(runs[run], runs[run + 1]);
      if (this.#contentBytes + piece.length > MAX_BODY_BYTES) return TOO_LARGE;
      this.#collect(piece);
    }
    return framing.isDone ? this.#takeContent() : undefined;
  }

  /** Advances the read position. Releases a fully read buffer, because most connections are idle. */
  #moveTo(at: number): void {
    const isAll = at === this.#bytes.length;
    this.#at = isAll ? 0 : at;
    if (isAll) this.#bytes = NOTHING;
  }

  #collect(piece: Buffer): void {
    const size = this.#contentBytes + piece.length;
    if (size > this.#content.length) {
      this.#content = Buffer.concat([this.#content], Math.min(2 * size, MAX_BODY_BYTES));
    }
    this.#content.set(piece, this.#contentBytes);
    this.#contentBytes = size;
  }

  #takeContent(): string {
    const text = this.#content.toString("utf8", 0, this.#contentBytes);
    this.#content = NOTHING;
    this.#contentBytes = 0;
    return text;
  }
}
