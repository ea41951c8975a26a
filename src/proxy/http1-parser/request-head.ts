import { BodyFraming, NO_BODY, parseBodyLength } from "./body-framing.ts";
import {
  appendToCommaList,
  type ConnectionOptions,
  parseConnectionHeader,
  withoutHeaderFields,
} from "./connection-options.ts";
import { canBeginHead, HeadFieldReader, isFieldNameChar } from "./head-fields.ts";
import { findKnownHeaderName, type KnownHeaderName } from "./known-names.ts";

export interface HeadParseError {
  readonly status: number;
  /** The error description. It completes a sentence that begins with "Bad request: ". */
  readonly message: string;
}

/** Leaves room for cookies and tokens. Source: nginx's default of four buffers of 8 KiB. */
export const MAX_HEAD_BYTES = 32 * 1024;

export const HEAD_TERMINATOR = "\r\n\r\n";

/** Length of a message without Content-Length. */
export const NO_LENGTH = -1;

/** The target consists of visible characters and bytes above 0x7f, without a fragment. Source: RFC 9112, 3.2. */
const REQUEST_LINE = /[!#$%&'*+.^`|~\w-]+ [!"$-~\x80-\xff]+ HTTP\/1\.[01]\r\n/y;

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

/** @returns the head that starts at `start`; `undefined` while it is incomplete. */
export function readHeadText(bytes: Buffer, start: number): string | HeadParseError | undefined {
  const end = findTerminator(bytes, start);
  if ((end === -1 ? bytes.length : end) - start > MAX_HEAD_BYTES) {
    return { status: 431, message: `its head is larger than ${MAX_HEAD_BYTES} bytes` };
  }
  if (end !== -1) return bytes.toString("latin1", start, end + HEAD_TERMINATOR.length);
  if (canBeginHead(bytes, start)) return undefined;
  return {
    status: 400,
    message: "a line of its head holds a control character, or ends without CR and LF",
  };
}

/** Costs less than a call to `indexOf`, because it skips four bytes wherever it sees text. @returns -1 without a match */
function findTerminator(bytes: Buffer, start: number): number {
  const { length } = bytes;
  for (let at = start + 3; at < length;) {
    const byte = bytes[at] as number;
    if (byte > 13) at += 4;
    else if (byte === 10 && bytes[at - 1] === 13 && bytes[at - 2] === 10 && bytes[at - 3] === 13)
      return at - 3;
    else at++;
  }
  return -1;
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
  hasPublicMark = false;
  view = "";
  options: ConnectionOptions = parseConnectionHeader("");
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
    REQUEST_LINE.lastIndex = 0;
    if (!REQUEST_LINE.test(text)) return requestLineFault(text);
    const fieldsAt = REQUEST_LINE.lastIndex;
    const method = methodOf(text);
    const target = text.slice(method.length + 1, fieldsAt - " HTTP/1.1\r\n".length);
    const head = new RequestHead(text, method, target, text[fieldsAt - 3] === "0");
    return head.#readFields(fieldsAt) ?? head;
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

  /** Makes the head describe a body that is complete, and is sent in one piece. */
  declareLength(length: number): void {
    const lines = this.lines.replace(/^(?:content-length|transfer-encoding):.*\r\n/gim, "");
    this.lines = `${lines}content-length: ${length}\r\n`;
    this.contentLength = length;
    this.isChunked = false;
    this.expectsContinue = false;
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
    while (reader.nextKnown()) {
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
      case "x-weir-public":
        this.hasPublicMark = true;
        return true;
      case "x-weir-view":
        this.view = reader.value;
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
    this.contentLength = parseBodyLength(value);
    if (Number.isNaN(this.contentLength)) this.#refuse(400, "Content-Length is not a whole number");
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
    if (fields.size === 0) return;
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

/** Returns constants for the usual methods, so that later comparisons need not read the text. */
function methodOf(text: string): string {
  if (text.startsWith("GET") && text.charCodeAt(3) === SPACE) return "GET";
  const method = text.slice(0, text.indexOf(" "));
  return method === "POST" ? "POST" : method;
}

function requestLineFault(text: string): HeadParseError {
  let methodEnd = 0;
  while (isFieldNameChar(text.charCodeAt(methodEnd))) methodEnd++;
  const version = / HTTP\/\d(?:\.\d)?$/.exec(text.slice(0, text.indexOf("\r\n")))?.[0];
  if (methodEnd === 0 || text.charCodeAt(methodEnd) !== SPACE || version === undefined)
    return { status: 400, message: "the first line is not a request line" };
  if (version !== " HTTP/1.1" && version !== " HTTP/1.0")
    return { status: 505, message: `this port speaks HTTP/1.1, not${version}` };
  return {
    status: 400,
    message: "the request target is empty or holds a space, a control character or a #",
  };
}
