import type { BodyBuffer, BufferedExchange, OpenBodyBuffer } from "../buffering/body-buffer.ts";
import { DEFAULT_WINDOW, INTERNAL_ERROR } from "./frames.ts";
import type { Http2Stream } from "./http2-stream.ts";
import type { RequestHeaderBlock } from "./request-block.ts";
import { encodeResponseBlock } from "./response-block.ts";

interface Host {
  readonly stream: Http2Stream;
  readonly request: RequestHeaderBlock;
  /** Passes a part of the body on to the attempts. */
  pass(bytes: Buffer, from: number, to: number, isEnd: boolean): void;
  lost(detail: string): void;
}

const CONTINUE = encodeResponseBlock([[":status", "100"]]);

/** Receives the body of an HTTP/2 stream, and then stands in for the client as the source of the upload. */
export class BufferedStream implements BufferedExchange {
  readonly buffer: BodyBuffer;
  /** Whether all of the body has been passed on. */
  isPassed = false;
  readonly #host: Host;
  /** Received bytes whose flow-control credit is withheld until the disk has caught up. */
  #uncredited = 0;
  /** Bytes that have been passed on, and that no endpoint has accepted yet. */
  #unsent = 0;

  constructor(host: Host, open: OpenBodyBuffer) {
    this.#host = host;
    this.buffer = open(this);
  }

  /** @param received the part of the body that has arrived so far */
  start(received: Iterable<Buffer>): void {
    const { stream, request } = this.#host;
    if (stream.isClosed) this.buffer.fail("client-gone");
    if (!this.buffer.isReceiving) return;
    if (request.hasExpectation && !stream.hasPeerEnded) stream.headers(CONTINUE, false, true);
    for (const piece of received) this.take(piece, false);
    if (stream.hasPeerEnded) this.buffer.end();
  }

  take(part: Buffer, isEnd: boolean): void {
    const isWaiting = this.#uncredited > 0;
    this.#uncredited += part.length;
    if (this.buffer.add(part) && !isWaiting) this.resumeClient();
    if (isEnd) this.buffer.end();
  }

  /** Called when an endpoint has accepted `byteCount` more bytes. */
  sent(byteCount: number): void {
    this.#unsent -= byteCount;
    if (this.#unsent < DEFAULT_WINDOW) this.buffer.resume();
  }

  resumeClient(): void {
    this.#host.stream.credit(this.#uncredited);
    this.#uncredited = 0;
  }

  beginSending(length: number | undefined): void {
    if (length !== undefined) this.#host.request.declareLength(length);
  }

  forward(piece: Buffer, isLast: boolean): boolean {
    this.isPassed = isLast;
    this.#unsent += piece.length;
    this.#host.pass(piece, 0, piece.length, isLast);
    return this.#unsent < DEFAULT_WINDOW;
  }

  bodyLost(): void {
    this.#host.stream.reset(INTERNAL_ERROR);
    this.#host.lost("the buffered body cannot be read");
  }
}
