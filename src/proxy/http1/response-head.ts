import { NOT_SENT_HEADER_TOKEN } from "../../shared/network/not-sent.ts";
import {
  BodyFraming,
  type BodyKind,
  CONTENT_LENGTH_PATTERN,
  NO_BODY,
} from "../http1-parser/body-framing.ts";
import {
  appendToCommaList,
  parseConnectionHeader,
  withoutHeaderFields,
} from "../http1-parser/connection-options.ts";
import { HeadFieldReader, isFieldValueChar } from "../http1-parser/head-fields.ts";
import { findKnownHeaderName, type KnownHeaderName } from "../http1-parser/known-names.ts";

/** The properties of a request that determine how its response ends. */
export interface RequestTraits {
  /** A HEAD request, whose response has no body whatever its head announces. */
  readonly isHead: boolean;
  /** An HTTP/1.0 client, which does not understand chunked bodies. */
  readonly isOld: boolean;
  /** Whether the client requested a load report itself. If so, the endpoint's report is forwarded. */
  readonly asksForReport: boolean;
}

const STATUS = /^[1-9][0-9]{2}$/;
const STATUS_AT = "HTTP/1.1 ".length;

const reader = new HeadFieldReader();

/**
 * The parsed head of an endpoint's response, and the lines that the client gets: all fields in their order and
 * spelling, without hop-by-hop fields.
 */
export class ResponseHead {
  status = 0;
  /** Status line and fields for the client, without the empty line. */
  lines = "";
  bodyKind: BodyKind = "none";
  /** The body's length in bytes if `bodyKind` is `length`; otherwise 0. */
  bodyBytes = 0;
  keepsConnection = false;
  /** The timeout in the endpoint's Keep-Alive header; `undefined` without one. */
  keepAliveSeconds: number | undefined;
  /** The protocol that follows a 101. */
  upgrade = "";
  /** The endpoint's load report; `""` without a report. */
  loadReport = "";
  /** Whether the response comes from the endpoint's agent, which could not connect to the endpoint. */
  isNotSent = false;
  grpcStatus: number | undefined;
  /** Why the endpoint's agent rejected the request; `""` if it did not. */
  refusedBy = "";
  /** Why the response cannot be forwarded; `""` if it can. */
  fault = "";
  readonly text: string;
  readonly #request: RequestTraits;
  #length = "";
  #coding = "";
  #connection = "";
  #respelled = "";
  #ending: string | undefined;
  #completed = "";

  /** @param text the complete head with its empty line, one character per byte. */
  constructor(text: string, request: RequestTraits) {
    this.text = text;
    this.#request = request;
    const lineEnd = text.indexOf("\r\n");
    const code = text.slice(STATUS_AT, STATUS_AT + 3);
    this.status = STATUS.test(code) ? Number(code) : 0;
    this.fault = statusLineFault(text, lineEnd, this.status);
    if (this.fault === "") this.#readFields(lineEnd);
    if (this.fault === "") this.#frame(text.startsWith("HTTP/1.0"));
  }

  newBody(): BodyFraming {
    return this.bodyKind === "none" ? NO_BODY : new BodyFraming(this.bodyKind, this.bodyBytes);
  }

  /** Returns `lines` followed by `ending`. Unlike `+`, `join` gives a flat string, which Node copies to a socket faster. */
  completedBy(ending: string): string {
    if (ending !== this.#ending) {
      this.#ending = ending;
      this.#completed = [this.lines, ending].join("");
    }
    return this.#completed;
  }

  /** Whether parsing `text` would give the same result. */
  matchesInput(text: string, request: RequestTraits): boolean {
    const { isHead, isOld, asksForReport } = this.#request;
    const isSameRequest = request.isHead === isHead && request.isOld === isOld;
    return text === this.text && isSameRequest && request.asksForReport === asksForReport;
  }

  #readFields(lineEnd: number): void {
    const text = this.text;
    const end = text.length - 2;
    this.lines = "HTTP/1.1";
    let runStart = "HTTP/1.1".length;
    reader.begin(text, lineEnd + 2, end);
    while (reader.next()) {
      const name = findKnownHeaderName(text, reader.lineStart, reader.nameEnd);
      if (name === undefined || this.#keeps(name)) continue;
      this.lines += text.slice(runStart, reader.lineStart);
      runStart = reader.lineEnd;
    }
    this.fault = this.fault || reader.fault;
    this.lines += text.slice(runStart, end) + this.#respelled;
  }

  /** Whether the status allows Content-Length or Transfer-Encoding. Source: RFC 9110, 8.6, and RFC 9112, 6.1. */
  get #hasFraming(): boolean {
    return this.status >= 200 && this.status !== 204;
  }

  /** @returns whether Content-Length is forwarded unchanged. A line in unusual form is normalised. */
  #keepsLength(): boolean {
    if (!reader.isPlain) this.#respelled += `content-length: ${reader.value}\r\n`;
    return reader.isPlain;
  }

  /** Interprets a field. @returns whether its line is forwarded to the client unchanged. */
  #keeps(name: KnownHeaderName): boolean {
    switch (name) {
      case "content-length":
        if (this.#length !== "") this.fault = "there is more than one Content-Length";
        else if (!CONTENT_LENGTH_PATTERN.test(reader.value))
          this.fault = "Content-Length is not a whole number";
        this.#length = reader.value;
        return this.#hasFraming && this.#keepsLength();
      case "transfer-encoding":
        if (!reader.isPlain) this.fault = "there are spaces around Transfer-Encoding";
        else if (reader.value === "") this.fault = "Transfer-Encoding is empty";
        this.#coding = appendToCommaList(this.#coding, reader.value.toLowerCase());
        return this.#hasFraming && !this.#request.isOld;
      case "connection":
        this.#connection = appendToCommaList(this.#connection, reader.value);
        return false;
      case "upgrade":
        this.upgrade = reader.value;
        return false;
      case "keep-alive":
        this.keepAliveSeconds = secondsOf(reader.value);
        return false;
      case "endpoint-load-metrics":
        this.loadReport = reader.value;
        return this.#request.asksForReport;
      case "grpc-status":
        this.grpcStatus = Number(reader.value);
        return true;
      case "x-weir-refused-by":
        this.refusedBy = reader.value;
        return false;
      case "proxy-authenticate":
      case "proxy-authentication-info":
      case "proxy-connection":
      case "x-weir-reason":
        return false;
      default:
        return true;
    }
  }

  #frame(isOld: boolean): void {
    const { isClose, isKeepAlive, fields } = parseConnectionHeader(this.#connection);
    this.keepsConnection = isOld ? isKeepAlive : !isClose;
    if (fields.size > 0) this.lines = this.#withoutNamed(fields);
    this.isNotSent = fields.has(NOT_SENT_HEADER_TOKEN);
    if (this.#coding !== "" && (this.#coding !== "chunked" || isOld)) {
      this.fault = `the transfer coding ${this.#coding.slice(0, 50)} is not understood`;
    } else if (this.#coding !== "" && this.#length !== "" && !this.#request.isHead) {
      this.fault = "there are both Content-Length and Transfer-Encoding";
    } else {
      this.bodyKind = this.#kindOfBody();
      if (this.bodyKind === "length") this.bodyBytes = Number(this.#length);
      if (this.bodyKind === "until-close") this.keepsConnection = false;
    }
  }

  #kindOfBody(): BodyKind {
    const { status } = this;
    if (this.#request.isHead || status < 200 || status === 204 || status === 304) return "none";
    if (this.#coding !== "") return "chunked";
    if (this.#length === "0") return "none";
    return this.#length === "" ? "until-close" : "length";
  }

  #withoutNamed(fields: ReadonlySet<string>): string {
    const firstField = this.lines.indexOf("\r\n") + 2;
    return (
      this.lines.slice(0, firstField) + withoutHeaderFields(this.lines.slice(firstField), fields)
    );
  }
}

/** Caches an endpoint's latest response head. Most responses repeat it, and Date changes only once a second. */
export class ResponseHeadCache {
  #last: ResponseHead | undefined;

  get lastText(): string | undefined {
    return this.#last?.text;
  }

  read(text: string, request: RequestTraits): ResponseHead {
    if (this.#last?.matchesInput(text, request) === true) return this.#last;
    this.#last = new ResponseHead(text, request);
    return this.#last;
  }
}

function statusLineFault(text: string, lineEnd: number, status: number): string {
  if (!text.startsWith("HTTP/1.1 ") && !text.startsWith("HTTP/1.0 ")) return "it is not HTTP/1.1";
  let at = STATUS_AT + 3;
  const isSeparated = at === lineEnd || text[at] === " ";
  if (status === 0 || !isSeparated) return "its status is not a number";
  while (isFieldValueChar(text.charCodeAt(at))) at++;
  return at === lineEnd ? "" : "its first line holds a control character";
}

/** Parses the timeout in a Keep-Alive value such as `timeout=5, max=100`. */
function secondsOf(value: string): number | undefined {
  const seconds = /(?:^|[ ,])timeout=([0-9]{1,9})/i.exec(value)?.[1];
  return seconds === undefined ? undefined : Number(seconds);
}
