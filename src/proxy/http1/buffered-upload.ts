import type { BodyBuffer, BufferedExchange, OpenBodyBuffer } from "../buffering/body-buffer.ts";
import type { BodyFraming } from "../http1-parser/body-framing.ts";
import type { RequestHead } from "../http1-parser/request-head.ts";
import { encodeBodyChunk, encodeLastChunk } from "../translation/http1-text.ts";
import type { Http1ExchangeClient } from "./exchange-client.ts";
import { RequestUpload } from "./request-upload.ts";

interface Host {
  readonly client: Http1ExchangeClient;
  readonly head: RequestHead;
  upload: RequestUpload;
  /** Called after more of the body has been added to `upload`. */
  uploaded(): void;
}

/** Receives an HTTP/1.1 body without its framing, and then stands in for the client as the source of the upload. */
export class BufferedUpload implements BufferedExchange {
  readonly buffer: BodyBuffer;
  /** Whether the client should stop sending until the disk or the endpoint has caught up. */
  isFull = false;
  readonly #host: Host;
  readonly #framing: BodyFraming;
  readonly #maxBytes: number;

  constructor(host: Host, open: OpenBodyBuffer) {
    this.#host = host;
    this.#framing = host.head.bodyFraming();
    this.#maxBytes = host.upload.maxBytes;
    this.buffer = open(this);
  }

  /** Whether the client has sent all of the body. */
  get isComplete(): boolean {
    return this.#framing.isDone;
  }

  /** Why the body is invalid; `""` while it is valid. */
  get fault(): string {
    return this.#framing.fault;
  }

  get isTooLarge(): boolean {
    return this.#framing.leastBytes > this.#maxBytes;
  }

  /** Takes over the part of the body that has arrived so far. */
  start(): void {
    const { client, head, upload } = this.#host;
    if (client.isGone) this.buffer.fail("client-gone");
    else if (upload.fault !== "") this.buffer.fail("invalid");
    if (!this.buffer.isReceiving) return;
    if (head.expectsContinue && !head.isOld && !upload.isComplete)
      client.write("HTTP/1.1 100 Continue\r\n\r\n");
    this.take(upload.received, 0);
    upload.forget();
    if (!this.isFull) client.resume();
  }

  /** Consumes borrowed bytes from the client. @returns the position after the bytes that belong to the body */
  take(bytes: Buffer, from: number): number {
    const [framing, { buffer }] = [this.#framing, this];
    const runs: number[] = [];
    const end = framing.take(bytes, from, runs);
    if (framing.kind !== "chunked") runs.push(from, end);
    if (framing.fault !== "") buffer.fail("invalid");
    if (this.isTooLarge) buffer.fail("too-large");
    for (let i = 0; i < runs.length; i += 2)
      if (!buffer.add(bytes.subarray(runs[i], runs[i + 1]))) this.isFull = !framing.isDone;
    if (framing.isDone) buffer.end();
    return framing.fault === "" ? end : bytes.length;
  }

  resumeClient(): void {
    this.isFull = false;
    this.#host.client.resume();
  }

  beginSending(length: number | undefined): void {
    const host = this.#host;
    if (length === undefined) host.head.expectsContinue = false;
    else {
      host.head.declareLength(length);
      this.resumeClient();
    }
    host.upload = new RequestUpload(host.head);
  }

  forward(piece: Buffer, isLast: boolean): boolean {
    const { upload, head } = this.#host;
    if (piece.length > 0) upload.take(head.isChunked ? encodeBodyChunk(piece) : piece, 0);
    if (isLast && head.isChunked) upload.take(encodeLastChunk(undefined), 0);
    this.#host.uploaded();
    return !upload.isFull;
  }

  bodyLost(): void {
    this.#host.client.cut(true);
  }
}
