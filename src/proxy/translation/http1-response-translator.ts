import { invariant } from "../../shared/core/invariant.ts";
import { type RequestTraits, ResponseHead } from "../http1/response-head.ts";
import type { BodyFraming } from "../http1-parser/body-framing.ts";
import { HeadFieldReader } from "../http1-parser/head-fields.ts";
import { HEAD_TERMINATOR } from "../http1-parser/request-head.ts";
import { encodeResponseBlock } from "../http2/response-block.ts";

/** Receives a response in the form of HTTP/2. */
export interface TranslatedResponseSink {
  headers(block: Buffer, isEnd: boolean, isInterim?: boolean): void;
  /** @param bytes valid only during the call. */
  data(bytes: Buffer, from: number, to: number, isEnd: boolean): void;
}

const NOTHING = Buffer.alloc(0);

export class Http1ResponseTranslator {
  isDone = false;
  readonly #request: RequestTraits;
  readonly #user: TranslatedResponseSink;
  #body: BodyFraming | undefined;

  constructor(request: RequestTraits, user: TranslatedResponseSink) {
    this.#request = request;
    this.#user = user;
  }

  /** @param bytes complete response heads, or any part of a body. Valid only during the call. */
  read(bytes: Buffer): void {
    let at = 0;
    while (at < bytes.length && !this.isDone) {
      at =
        this.#body === undefined
          ? this.#readHead(bytes, at)
          : this.#readBody(this.#body, bytes, at);
    }
  }

  #readHead(bytes: Buffer, at: number): number {
    const end = bytes.indexOf(HEAD_TERMINATOR, at);
    // The relay has already checked the head's size limit, before adding its own header lines.
    invariant(end !== -1, "an answer's head is written as a whole");
    const text = bytes.toString("latin1", at, end + HEAD_TERMINATOR.length);
    const head = new ResponseHead(text, this.#request);
    const isInterim = head.status < 200;
    if (!isInterim) this.#body = head.newBody();
    this.isDone = this.#body?.isDone ?? false;
    this.#user.headers(blockOf(String(head.status), text), this.isDone, isInterim);
    return at + text.length;
  }

  #readBody(body: BodyFraming, bytes: Buffer, at: number): number {
    const runs: number[] = [];
    const end = body.take(bytes, at, runs);
    if (body.kind !== "chunked") runs.push(at, end);
    this.isDone = body.isDone;
    const { trailers } = body;
    const endsHere = this.isDone && trailers === "";
    for (let i = 0; i < runs.length; i += 2) {
      const isLast = endsHere && i + 2 === runs.length;
      this.#user.data(bytes, runs[i] ?? 0, runs[i + 1] ?? 0, isLast);
    }
    if (endsHere && runs.length === 0) this.#user.data(NOTHING, 0, 0, true);
    if (this.isDone && !endsHere)
      this.#user.headers(encodeResponseBlock(parseEndToEndHeaders(trailers)), true);
    return end;
  }
}

/** Hop-by-hop headers of HTTP/1.1, which HTTP/2 does not allow. */
const HOP: ReadonlySet<string> = new Set([
  "connection",
  "keep-alive",
  "transfer-encoding",
  "upgrade",
]);

const reader = new HeadFieldReader();

/** @param lines complete header lines. @returns names in lower case, with their values. */
export function parseEndToEndHeaders(lines: string): [name: string, value: string][] {
  const fields: [string, string][] = [];
  reader.begin(lines, 0, lines.length);
  while (reader.next()) {
    const name = reader.name.toLowerCase();
    if (!HOP.has(name)) fields.push([name, reader.value]);
  }
  return fields;
}

function blockOf(status: string, head: string): Buffer {
  const lines = head.slice(head.indexOf("\r\n") + 2, -2);
  return encodeResponseBlock([[":status", status], ...parseEndToEndHeaders(lines)]);
}
