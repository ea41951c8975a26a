import type { RequestTarget } from "../../routing/core/request-target.ts";
import type { RoutedPath } from "../exchange.ts";
import { BodyFraming, CONTENT_LENGTH_PATTERN, NO_BODY } from "./body-framing.ts";
import {
  appendToCommaList,
  type ConnectionOptions,
  parseConnectionHeader,
  withoutHeaderFields,
} from "./connection-options.ts";
import { canBeginHead, HeadFieldReader, isFieldNameChar } from "./head-fields.ts";
import { findKnownHeaderName, type KnownHeaderName } from "./known-names.ts";
import { readLatin1 } from "./latin1.ts";
import type { Refusal } from "./refusal.ts";

export interface HeadParseError {
  readonly status: number;
  /** The error description. It completes a sentence that begins with "Bad request: ". */
  readonly message: string;
}

/** Leaves room for cookies and tokens. Source: nginx's default of four buffers of 8 KiB. */
export const MAX_HEAD_BYTES = 32 * 1024;

export const HEAD_TERMINATOR = "\r\n\r\n";

/** Searching for a Buffer is faster than for a string, which Node would encode for each search. */
const HEAD_END_BYTES = Buffer.from(HEAD_TERMINATOR);

/** Length of a message without Content-Length. */
export const NO_LENGTH = -1;

/** Visible characters and bytes above 0x7f. Fragments are not part of a request target. Source: RFC 9112, 3.2. */
const TARGET = /^[!"$-~\x80-\xff]+$/;

/** Upgrade protocols that are ignored, because the relay could not balance the requests on such a connection. */
const NOT_RELAYED = /^(?:h2c|http\/.*|tls\/.*)$/i;

const SPACE = 32;

const reader = new HeadFieldReader();

/** Skips empty lines before a request. Source: RFC 9112, 2.2. */
export function skipLeadingEmptyLines(bytes: Uint8Array, from: number): number {
  let at = from;
  while (bytes[at] === 13 && bytes[at + 1] === 10) at += 2;
  return at;
}

/**
 * @param previous the peer's previous head. Trying its length first often avoids the search for the end.
 * @returns the head that starts at `start`; `undefined` while it is incomplete.
 */
export function readHeadText(
  bytes: Buffer,
  start: number,
  previous = "",
): string | HeadParseError | undefined {
  if (previous !== "" && followsEmptyLine(bytes, start + previous.length)) {
    const text = readLatin1(bytes, start, start + previous.length);
    // The new head may be shorter than the previous one, so cut it at its first empty line.
    return text === previous
      ? previous
      : text.slice(0, text.indexOf(HEAD_TERMINATOR) + HEAD_TERMINATOR.length);
  }
  const end = bytes.indexOf(HEAD_END_BYTES, start);
  if ((end === -1 ? bytes.length : end) - start > MAX_HEAD_BYTES) {
    return { status: 431, message: `its head is larger than ${MAX_HEAD_BYTES} bytes` };
  }
  if (end !== -1) return readLatin1(bytes, start, end + HEAD_TERMINATOR.length);
  if (canBeginHead(bytes, start)) return undefined;
  return {
    status: 400,
    message: "a line of its head holds a control character, or ends without CR and LF",
  };
}

function followsEmptyLine(bytes: Buffer, at: number): boolean {
  if (at > bytes.length) return false;
  return (
    bytes[at - 4] === 13 && bytes[at - 3] === 10 && bytes[at - 2] === 13 && bytes[at - 1] === 10
  );
}

/**
 * The parsed head of a client's request, and the lines that endpoints get: all fields in their order and spelling,
 * except hop-by-hop fields and those that the proxy sets.
 */
export class RequestHead {
  readonly method: string;
  readonly target: string;
  /** True for HTTP/1.0: no chunked bodies, and the connection closes unless the client asks for keep-alive. */
  readonly isOld: boolean;
  readonly text: string;
  host = "";
  /** Whether `lines` contain Host. */
  passesHost = false;
  contentLength = NO_LENGTH;
  isChunked = false;
  /** The client sends its body only after a 100 (Continue). */
  expectsContinue = false;
  /** The protocol that the client wants to upgrade to; `""` for none, and for ignored ones. */
  upgrade = "";
  acceptsTrailers = false;
  /** The format in which the client requests a load report; `""` if it requests none. */
  reportFormat = "";
  /** The traceparent header. Repeated headers are joined by commas, which makes the value invalid. */
  traceparent = "";
  forwardedFor = "";
  forwardedHost = "";
  forwardedProto = "";
  forwardedPrefix = "";
  proxyAuthorization = "";
  options: ConnectionOptions = parseConnectionHeader("");
  /** The cached result of the admission check, because heads are reused for identical requests. */
  admitted: RequestTarget | Refusal | undefined;
  /** Caches the head that was last forwarded to an endpoint, with its route. */
  passedOn: (RoutedPath & { readonly text: string; readonly format: string }) | undefined;
  /** The header lines to forward to the endpoint, each with CRLF. */
  lines = "";
  #fault: HeadParseError | undefined;
  #hosts = 0;
  #connection = "";
  /** Normalised Content-Length and Transfer-Encoding lines, which replace ambiguous spellings. */
  #respelled = "";

  private constructor(text: string, method: string, target: string, isOld: boolean) {
    this.text = text;
    this.method = method;
    this.target = target;
    this.isOld = isOld;
  }

  /** @param text the complete head with its empty line, one character per byte. */
  static read(text: string): RequestHead | HeadParseError {
    const lineEnd = text.indexOf("\r\n");
    let methodEnd = 0;
    while (isFieldNameChar(text.charCodeAt(methodEnd))) methodEnd++;
    const versionAt = lineEnd - " HTTP/1.1".length;
    const target = text.slice(methodEnd + 1, versionAt);
    if (methodEnd === 0 || text.charCodeAt(methodEnd) !== SPACE) {
      return { status: 400, message: "the first line is not a request line" };
    }
    const version = text.slice(Math.max(versionAt, methodEnd), lineEnd);
    if (version !== " HTTP/1.1" && version !== " HTTP/1.0") return wrongVersion(text, lineEnd);
    if (!TARGET.test(target)) {
      return {
        status: 400,
        message: "the request target is empty or holds a space, a control character or a #",
      };
    }
    const head = new RequestHead(text, text.slice(0, methodEnd), target, version === " HTTP/1.0");
    return head.#readFields(lineEnd + 2) ?? head;
  }

  get isHead(): boolean {
    return this.method === "HEAD";
  }

  get asksForReport(): boolean {
    return this.reportFormat !== "";
  }

  get hasBody(): boolean {
    return this.isChunked || this.contentLength > 0;
  }

  get keepsConnection(): boolean {
    return this.isOld ? this.options.isKeepAlive : !this.options.isClose;
  }

  bodyFraming(): BodyFraming {
    if (this.isChunked) return new BodyFraming("chunked", 0, true);
    return this.hasBody ? new BodyFraming("length", this.contentLength) : NO_BODY;
  }

  #readFields(start: number): HeadParseError | undefined {
    const { text } = this;
    const end = text.length - 2;
    // Copies consecutive forwarded lines together; most heads need a single copy.
    let runStart = start;
    reader.begin(text, start, end);
    while (reader.next()) {
      const name = findKnownHeaderName(text, reader.lineStart, reader.nameEnd);
      if (name === undefined || this.#keeps(name)) continue;
      this.lines += text.slice(runStart, reader.lineStart);
      runStart = reader.lineEnd;
    }
    if (reader.fault !== "") return { status: 400, message: reader.fault };
    this.lines += text.slice(runStart, end);
    this.lines += this.#respelled;
    if (this.#connection !== "") this.#obeyConnection();
    if (this.upgrade !== "") this.upgrade = this.#relayedUpgrade();
    return this.#fault ?? this.#framingFault();
  }

  /** Interprets a field. @returns whether its line is forwarded unchanged. */
  #keeps(name: KnownHeaderName): boolean {
    switch (name) {
      case "host":
        this.host = reader.value;
        this.#hosts += 1;
        // With an absolute-form target, the URL's host overrides the Host header.
        this.passesHost =
          this.host !== "" &&
          reader.isPlain &&
          (this.target.startsWith("/") || this.target === "*");
        return this.passesHost;
      case "content-length":
        return this.#keepsLength(reader.value);
      case "transfer-encoding":
        return this.#keepsCoding(reader.value);
      case "expect":
        this.expectsContinue = reader.value.toLowerCase() === "100-continue";
        return true;
      case "connection":
        this.#connection = appendToCommaList(this.#connection, reader.value);
        return false;
      case "upgrade":
        this.upgrade = appendToCommaList(this.upgrade, reader.value);
        return false;
      case "te":
        this.acceptsTrailers = /(?:^|[ ,])trailers(?:$|[ ,;])/i.test(reader.value);
        return false;
      case "endpoint-load-metrics-format":
        this.reportFormat = reader.value;
        return false;
      case "proxy-authorization":
        this.proxyAuthorization = reader.value;
        return false;
      case "http2-settings":
      case "keep-alive":
      case "proxy-connection":
      case "x-weir-caller":
      case "x-weir-caller-region":
        return false;
      default:
        return this.#keepsForwarded(name);
    }
  }

  #keepsForwarded(name: KnownHeaderName): boolean {
    switch (name) {
      case "x-forwarded-for":
        this.forwardedFor = appendToCommaList(this.forwardedFor, reader.value);
        return false;
      case "x-forwarded-host":
        this.forwardedHost = appendToCommaList(this.forwardedHost, reader.value);
        return false;
      case "x-forwarded-proto":
        this.forwardedProto = appendToCommaList(this.forwardedProto, reader.value);
        return false;
      case "x-forwarded-prefix":
        this.forwardedPrefix = appendToCommaList(this.forwardedPrefix, reader.value);
        return false;
      case "traceparent":
        this.traceparent = appendToCommaList(this.traceparent, reader.value);
        return true;
      default:
        return true;
    }
  }

  #keepsLength(value: string): boolean {
    if (this.contentLength !== NO_LENGTH)
      this.#refuse(400, "there is more than one Content-Length");
    else if (!CONTENT_LENGTH_PATTERN.test(value))
      this.#refuse(400, "Content-Length is not a whole number");
    this.contentLength = Number(value);
    if (!reader.isPlain) this.#respelled += `content-length: ${value}\r\n`;
    return reader.isPlain;
  }

  #keepsCoding(value: string): boolean {
    if (this.isChunked) this.#refuse(400, "there is more than one Transfer-Encoding");
    // Some recipients would not recognise `chunked` with extra spaces, and would misjudge where the body ends.
    else if (!reader.isPlain) this.#refuse(400, "there are spaces around Transfer-Encoding");
    else if (value.toLowerCase() !== "chunked") {
      this.#refuse(
        501,
        "of all transfer codings only chunked is supported; send the body without another one",
      );
    }
    this.isChunked = true;
    if (value !== "chunked") this.#respelled += "transfer-encoding: chunked\r\n";
    return value === "chunked";
  }

  #obeyConnection(): void {
    this.options = parseConnectionHeader(this.#connection);
    const { fields } = this.options;
    this.lines = withoutHeaderFields(this.lines, fields);
    if (fields.has("expect")) this.expectsContinue = false;
    if (fields.has("traceparent")) this.traceparent = "";
    if (fields.has("x-forwarded-for")) this.forwardedFor = "";
    if (fields.has("x-forwarded-host")) this.forwardedHost = "";
    if (fields.has("x-forwarded-proto")) this.forwardedProto = "";
    if (fields.has("x-forwarded-prefix")) this.forwardedPrefix = "";
  }

  /** Returns the upgrade protocols to forward; none for a request with a body, which could overlap the upgrade. */
  #relayedUpgrade(): string {
    if (!this.options.isUpgrade || this.hasBody || this.isOld) return "";
    const protocols = this.upgrade.split(",").map((protocol) => protocol.trim());
    return protocols.filter((name) => name !== "" && !NOT_RELAYED.test(name)).join(", ");
  }

  #framingFault(): HeadParseError | undefined {
    if (this.isChunked && this.contentLength !== NO_LENGTH) {
      return { status: 400, message: "there are both Content-Length and Transfer-Encoding" };
    }
    // Servers interpret chunked bodies in HTTP/1.0 differently. Source: RFC 9112, 6.1.
    if (this.isChunked && this.isOld) {
      return { status: 400, message: "Transfer-Encoding needs HTTP/1.1" };
    }
    // All following bytes belong to the tunnel, so a length would be ambiguous.
    if (this.method === "CONNECT" && this.hasBody) {
      return { status: 400, message: "CONNECT has no body" };
    }
    if (this.#hosts > 1) return { status: 400, message: "there is more than one Host header" };
    if (this.#hosts === 0 && !this.isOld) {
      return { status: 400, message: "an HTTP/1.1 request needs a Host header" };
    }
    return undefined;
  }

  #refuse(status: number, message: string): void {
    this.#fault ??= { status, message };
  }
}

function wrongVersion(text: string, lineEnd: number): HeadParseError {
  const version = / HTTP\/\d(?:\.\d)?$/.exec(text.slice(0, lineEnd))?.[0];
  if (version === undefined)
    return { status: 400, message: "the first line is not a request line" };
  return { status: 505, message: `this port speaks HTTP/1.1, not${version}` };
}
