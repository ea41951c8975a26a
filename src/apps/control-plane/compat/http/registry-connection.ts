import type { Socket } from "node:net";
import {
  type HeadParseError,
  MAX_HEAD_BYTES,
  RequestHead,
} from "../../../../proxy/http1-parser/request-head.ts";
import { invariant } from "../../../../shared/core/invariant.ts";
import type { HttpAnswer } from "../../../../shared/http/http-answer.ts";
import { CALLER_DISCONNECTED } from "../../../../shared/http/http-caller.ts";
import { type ConnectionPeer, identifyPeer } from "../../../../shared/listener/credentials.ts";
import type { ListenerSecurity } from "../../../../shared/listener/listener-security.ts";
import type { AdmissionCheck, AdmittedRequestHandler } from "./admission.ts";
import type { BatchedConnection, ConnectionBatcher } from "./batches.ts";
import { RequestReader } from "./request-reader.ts";
import { writeBodyPart, writeHttpResponse } from "./write-answer.ts";

export interface ConnectionTimeouts {
  readonly idleMs: number;
  /** The timeout for receiving a request, and for the client to close its side after the last response. */
  readonly requestMs: number;
  /** The timeout for the client to read the next part of its response. */
  readonly unreadMs: number;
}

export interface ConnectionContext {
  readonly security?: ListenerSecurity | undefined;
  readonly admit: AdmissionCheck;
  readonly batches: ConnectionBatcher;
  readonly timeouts: ConnectionTimeouts;
}

const TOO_SLOW: HeadParseError = { status: 408, message: "it did not arrive in time" };

/** A connection's phases, in order. `waiting` means that the handler is pending, as for a blocking query. */
type Phase = "idle" | "reading" | "complete" | "waiting" | "sending" | "closing";

/** A client's HTTP/1.1 connection. Reads the next request only after the previous response is flushed. */
export class RegistryHttpConnection implements BatchedConnection {
  readonly #context: ConnectionContext;
  readonly #socket: Socket;
  readonly #peer: ConnectionPeer;
  readonly #keepLines: string;
  readonly #reader = new RequestReader();
  #phase: Phase = "idle";
  /** The time spent in the current phase, as counted by `checkTimeouts`. */
  #waitedMs = 0;
  /** The handler of the current request. Set when the head is admitted, and cleared when the handler is called. */
  #answerTo: AdmittedRequestHandler | undefined;
  #body = "";
  #answer: HttpAnswer | undefined;
  #isHead = false;
  /** Whether the connection closes after the current response. */
  #isLast = false;
  /** Aborts when the client leaves. Reused after synchronous requests, because creating a signal is expensive. */
  #gone = new AbortController();

  constructor(context: ConnectionContext, socket: Socket) {
    this.#context = context;
    this.#socket = socket;
    this.#peer = identifyPeer(socket, context.security);
    const seconds = Math.floor(context.timeouts.idleMs / 1_000);
    this.#keepLines = `connection: keep-alive\r\nkeep-alive: timeout=${seconds}\r\n`;
    socket.on("data", (bytes: Buffer) => this.#received(bytes));
    socket.on("end", () => context.batches.add(this));
    socket.on("error", () => socket.destroy());
    socket.on("close", () => this.#close());
  }

  read(): void {
    if (this.#phase !== "idle" && this.#phase !== "reading") return;
    this.#answerTo ??= this.#readHead();
    if (this.#answerTo !== undefined) this.#readBody();
    if (this.#socket.isPaused() && this.#reader.unreadBytes <= MAX_HEAD_BYTES)
      this.#socket.resume();
  }

  answer(): void {
    if (this.#phase === "complete") this.#makeAnswer();
    const hasEnded = this.#socket.readableEnded;
    if (this.#phase === "waiting") {
      // Stop waiting if the client has half-closed, or if the socket is paused and so cannot detect a disconnect.
      if (hasEnded || this.#socket.isPaused()) this.#gone.abort(CALLER_DISCONNECTED);
    } else if (hasEnded && this.#phase !== "sending") this.#close();
  }

  send(): void {
    const answer = this.#answer;
    if (answer === undefined) return;
    this.#answer = undefined;
    const isClosing = answer.headers?.["connection"] === "close";
    this.#isLast ||= isClosing;
    const usual = this.#isLast ? "connection: close\r\n" : this.#keepLines;
    const lines = isClosing ? "" : usual;
    this.#sendOn(writeHttpResponse(this.#socket, answer, this.#isHead, lines));
  }

  checkTimeouts(elapsedMs: number): void {
    const { idleMs, requestMs, unreadMs } = this.#context.timeouts;
    this.#waitedMs += elapsedMs;
    if (this.#phase === "idle" && this.#waitedMs > idleMs) this.#close();
    if (this.#phase === "sending" && this.#waitedMs > unreadMs) this.#socket.destroy();
    if (this.#waitedMs <= requestMs) return;
    if (this.#phase === "closing") this.#socket.destroy();
    if (this.#phase !== "reading") return;
    this.#refuse(badRequest(TOO_SLOW));
    this.send();
  }

  #received(bytes: Buffer): void {
    if (this.#phase === "closing") return;
    this.#reader.add(bytes);
    // Apply backpressure to further pipelined requests.
    if (this.#reader.unreadBytes > MAX_HEAD_BYTES) this.#socket.pause();
    this.#context.batches.add(this);
  }

  /** @returns `undefined` if the head is incomplete or was rejected */
  #readHead(): AdmittedRequestHandler | undefined {
    const head = this.#reader.head();
    // A single byte may be the CR of an empty line, which does not start a request.
    if (head !== undefined || this.#reader.unreadBytes > 1) this.#enter("reading");
    if (!(head instanceof RequestHead)) return head && this.#refuse(badRequest(head));
    this.#isHead = head.isHead;
    this.#isLast = !head.keepsConnection;
    const admitted = this.#context.admit(head, this.#peer);
    if (typeof admitted !== "function") return this.#refuse(admitted);
    if (head.expectsContinue && !head.isOld) this.#socket.write("HTTP/1.1 100 Continue\r\n\r\n");
    return admitted;
  }

  #readBody(): void {
    const body = this.#reader.body();
    if (typeof body === "string") {
      this.#body = body;
      this.#enter("complete");
    } else if (body !== undefined) this.#refuse(badRequest(body));
  }

  #makeAnswer(): void {
    invariant(this.#answerTo !== undefined, "a complete request was admitted");
    const answer = this.#answerTo(this.#body, this.#gone);
    this.#answerTo = undefined;
    this.#body = "";
    if (answer instanceof Promise) void this.#waitFor(answer);
    else this.#answered(answer);
  }

  async #waitFor(later: Promise<HttpAnswer>): Promise<void> {
    this.#enter("waiting");
    const answer = await later;
    if (this.#phase !== "waiting") return;
    this.#gone = new AbortController();
    this.#answered(answer);
    this.send();
  }

  /** Responds with an error and closes the connection, because the rest of the request stays unread. */
  #refuse(refusal: HttpAnswer): undefined {
    this.#isLast = true;
    this.#answered(refusal);
  }

  #answered(answer: HttpAnswer): void {
    this.#answer = answer;
    this.#enter("sending");
  }

  /** Sends the rest of the response once the kernel has accepted the previous write. */
  #sendOn(rest: Buffer | undefined): void {
    const socket = this.#socket;
    if (rest === undefined && socket.writableLength === 0) {
      this.#sent();
      return;
    }
    socket.write("", (error) => {
      if (error || socket.destroyed) return;
      this.#waitedMs = 0;
      this.#sendOn(rest && writeBodyPart(socket, rest));
    });
  }

  #sent(): void {
    if (this.#isLast) {
      this.#close();
      return;
    }
    this.#isHead = false;
    this.#enter("idle");
    if (this.#reader.unreadBytes > 0 || this.#socket.readableEnded) this.#context.batches.add(this);
  }

  /** Half-closes and discards further input. Unread bytes would cause a reset, and the client would lose its response. */
  #close(): void {
    if (this.#phase === "closing") return;
    if (this.#phase === "waiting") this.#gone.abort(CALLER_DISCONNECTED);
    this.#enter("closing");
    this.#answer = undefined;
    if (!this.#socket.destroyed) this.#socket.end().resume();
  }

  #enter(phase: Phase): void {
    if (phase !== this.#phase) this.#waitedMs = 0;
    this.#phase = phase;
  }
}

function badRequest({ status, message }: HeadParseError): HttpAnswer {
  return { status, body: `bad request: ${message}\n` };
}
