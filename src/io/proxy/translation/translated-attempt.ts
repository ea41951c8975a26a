import { REPORT_WISH } from "../../../core/balancing/orca-report.ts";
import type {
  AttemptLimits,
  AttemptListener,
  AttemptTarget,
  RoutedPath,
} from "../../../ports/exchange.ts";
import { RequestHead } from "../../http1/request-head.ts";
import type { EndpointPools } from "../endpoint-pools.ts";
import type { ExchangeClient } from "../http1/exchange-client.ts";
import { Http1Exchange } from "../http1/http1-exchange.ts";
import { INTERNAL_ERROR } from "../http2/frames.ts";
import type { StreamAttempt, StreamExchange } from "../http2/stream-attempt.ts";
import { LazyTimer } from "../lazy-timer.ts";
import { AnswerReader } from "./answer-reader.ts";

const NOTHING = Buffer.alloc(0);

/**
 * One attempt to get a response for an HTTP/2 client from an HTTP/1.1 endpoint. To the HTTP/1.1 relay, the stream
 * looks like a client's connection.
 */
export class TranslatedAttempt implements StreamAttempt, ExchangeClient {
  readonly isSending = true;
  /** Empty, because X-Forwarded-For already contains the client's address. */
  readonly address = "";
  readonly scheme = "http";
  readonly isReused = false;
  readonly timer = new LazyTimer(() => this.#inner?.timePassed());
  idleTimeoutMs = 0;
  readonly #exchange: StreamExchange;
  readonly #pools: EndpointPools;
  #inner: Http1Exchange | undefined;
  #answer: AnswerReader | undefined;
  #isChunked = false;
  /** Bytes of the body for which the client's window is still closed. */
  #uncredited = 0;
  #wasBlocked = false;

  constructor(exchange: StreamExchange, pools: EndpointPools) {
    this.#exchange = exchange;
    this.#pools = pools;
  }

  start(
    target: AttemptTarget,
    limits: AttemptLimits,
    route: RoutedPath,
    timeoutMs: number,
    listener: AttemptListener,
  ): void {
    const exchange = this.#exchange;
    const hasBody = exchange.hasKept || !exchange.isUploaded;
    const text = headText(exchange, hasBody);
    const head = RequestHead.read(text);
    if (!(head instanceof RequestHead)) {
      listener.attemptEnded("client-invalid", 0, head.message);
      return;
    }
    this.#isChunked = head.isChunked;
    this.#answer = new AnswerReader(
      { isHead: head.isHead, isOld: false, asksForReport: true },
      exchange.stream,
    );
    this.#inner = new Http1Exchange(this.#pools, this, head, exchange);
    const { added } = exchange;
    if (added !== undefined) this.#inner.addHeader(added.name, added.values);
    exchange.uploadTo(this);
    this.#inner.attempt(target, limits, route, timeoutMs, {
      wantsReport: listener.wantsReport,
      reported: (report) => listener.reported(report),
      ownReport: listener.ownReport,
      traceparent: listener.traceparent,
      responseBegan: () => listener.responseBegan(),
      headReceived: () => listener.headReceived?.(),
      attemptEnded: (end, status, detail) => {
        // A running timer would keep the request in memory.
        this.timer.end();
        listener.attemptEnded(end, status, detail);
      },
    });
  }

  upload(bytes: Buffer, from: number, to: number, isEnd: boolean): void {
    this.data(bytes, from, to, isEnd);
  }

  /** Sends a part of the client's body with the framing of HTTP/1.1. */
  data(bytes: Buffer, from: number, to: number, isEnd: boolean): void {
    const inner = this.#inner;
    if (inner === undefined) return;
    const part = bytes.subarray(from, to);
    if (!this.#isChunked) inner.take(part, 0);
    else if (part.length > 0) {
      const size = Buffer.from(`${part.length.toString(16)}\r\n`);
      inner.take(Buffer.concat([size, part, Buffer.from("\r\n")]), 0);
    }
    if (isEnd && this.#isChunked) inner.take(Buffer.from("0\r\n\r\n"), 0);
    this.#uncredited += part.length;
    if (!inner.isFull) this.resume();
  }

  /** The client has read more of the response. */
  credit(): void {
    if (!this.#wasBlocked || this.isBlocked) return;
    this.#wasBlocked = false;
    this.#inner?.clientDrained();
  }

  clientLeft(): void {
    this.#inner?.clientClosed();
  }

  /** Nothing to do: the HTTP/1.1 relay has its own timer. */
  overdue(): void {}

  get isGone(): boolean {
    return this.#exchange.stream.isClosed;
  }

  get isBlocked(): boolean {
    const { isHolding } = this.#exchange.stream;
    this.#wasBlocked ||= isHolding;
    return isHolding;
  }

  connectionLines(): string {
    return "\r\n";
  }

  write(text: string, part: Buffer = NOTHING): void {
    this.#answer?.read(text === "" ? part : Buffer.concat([Buffer.from(text, "latin1"), part]));
  }

  /** Nothing to do: error responses of the agent are sent over HTTP/2. */
  refuse(): void {}

  answered(): void {}

  readOn(): void {}

  resume(): void {
    const byteCount = this.#uncredited;
    this.#uncredited = 0;
    if (byteCount > 0) this.#exchange.uploaded(byteCount);
  }

  end(): void {}

  close(): void {}

  cut(): void {
    if (this.#answer?.isDone !== true) this.#exchange.stream.reset(INTERNAL_ERROR);
  }
}

/** The head of the request as an HTTP/1.1 client would send it. */
function headText({ method, path, host, request }: StreamExchange, hasBody: boolean): string {
  let lines = `${method} ${path} HTTP/1.1\r\nhost: ${host}\r\n`;
  let cookies = "";
  let hasLength = false;
  for (const [name, value] of request.fields()) {
    if (name.startsWith(":") || name === "host") continue;
    // Clients may split cookies into several fields. Source: RFC 9113, 8.2.3.
    if (name === "cookie") cookies += cookies === "" ? value : `; ${value}`;
    else lines += `${name}: ${value}\r\n`;
    hasLength ||= name === "content-length";
  }
  if (request.reportWish !== "") lines += `${REPORT_WISH.name}: ${request.reportWish}\r\n`;
  if (cookies !== "") lines += `cookie: ${cookies}\r\n`;
  if (hasBody && !hasLength) lines += "transfer-encoding: chunked\r\n";
  return `${lines}\r\n`;
}
