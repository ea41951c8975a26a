import type { Socket } from "node:net";
import { invariant } from "../../../core/model/invariant.ts";
import type { HttpAnswer } from "../../../ports/http-answer.ts";
import type { ListenerSecurity } from "../../../ports/listener-security.ts";
import { type HeadFault, MAX_HEAD_BYTES, RequestHead } from "../../http1/request-head.ts";
import { type Peer, peerOf } from "../../listener/credentials.ts";
import { GONE } from "../http-caller.ts";
import type { Admit, AnswerTo } from "./admission.ts";
import type { Batched, Batches } from "./batches.ts";
import { RequestReader } from "./request-reader.ts";
import { writeAnswer, writePart } from "./write-answer.ts";

export interface ConnectionTimeouts {
  /** Without a request. */
  readonly idleMs: number;
  /** For a request to arrive, and for a client to close its side after the last answer. */
  readonly requestMs: number;
  /** For a client to take the next part of its answer. */
  readonly unreadMs: number;
}

/** What all connections of a port share. */
export interface ConnectionContext {
  readonly security?: ListenerSecurity | undefined;
  readonly admit: Admit;
  readonly batches: Batches;
  readonly timeouts: ConnectionTimeouts;
}

const TOO_SLOW: HeadFault = { status: 408, message: "it did not arrive in time" };

/** In their order. `waiting`: for an answer that takes time, such as that to a blocking query. */
type Phase = "idle" | "reading" | "complete" | "waiting" | "sending" | "closing";

/** A client's HTTP/1.1 connection. Reads each request after the kernel has taken the answer to the previous one. */
export class RegistryConnection implements Batched {
  readonly #context: ConnectionContext;
  readonly #socket: Socket;
  readonly #peer: Peer;
  readonly #keepLines: string;
  readonly #reader = new RequestReader();
  #phase: Phase = "idle";
  /** Duration of the phase, as counted by `waited`. */
  #waitedMs = 0;
  /** Set from an admitted head until it is called. */
  #answerTo: AnswerTo | undefined;
  #body = "";
  #answer: HttpAnswer | undefined;
  #isHead = false;
  /** Whether the connection closes after the present answer. */
  #isLast = false;
  /** Replaced only after a request that waited: making a signal takes longer than most answers. */
  #gone = new AbortController();

  constructor(context: ConnectionContext, socket: Socket) {
    this.#context = context;
    this.#socket = socket;
    this.#peer = peerOf(socket, context.security);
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
      // The client has probably left, or its leaving would not be noticed. If it still reads, it gets the answer now.
      if (hasEnded || this.#socket.isPaused()) this.#gone.abort(GONE);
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
    this.#sendOn(writeAnswer(this.#socket, answer, this.#isHead, lines));
  }

  /** Time has passed. */
  waited(elapsedMs: number): void {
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
    // Further requests wait at the client.
    if (this.#reader.unreadBytes > MAX_HEAD_BYTES) this.#socket.pause();
    this.#context.batches.add(this);
  }

  /** @returns `undefined` while the head is incomplete, and when it was refused */
  #readHead(): AnswerTo | undefined {
    const head = this.#reader.head();
    // A single byte may be half of an empty line, which begins no request.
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

  /** The rest of the request is not read, so no other one can follow. */
  #refuse(refusal: HttpAnswer): undefined {
    this.#isLast = true;
    this.#answered(refusal);
  }

  #answered(answer: HttpAnswer): void {
    this.#answer = answer;
    this.#enter("sending");
  }

  /** Goes on when the kernel has taken what was written. */
  #sendOn(rest: Buffer | undefined): void {
    const socket = this.#socket;
    if (rest === undefined && socket.writableLength === 0) {
      this.#sent();
      return;
    }
    socket.write("", (error) => {
      if (error || socket.destroyed) return;
      this.#waitedMs = 0;
      this.#sendOn(rest && writePart(socket, rest));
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

  /** What still arrives is read and ignored: unread bytes would reset the connection, and the client would lose its answer. */
  #close(): void {
    if (this.#phase === "closing") return;
    if (this.#phase === "waiting") this.#gone.abort(GONE);
    this.#enter("closing");
    this.#answer = undefined;
    if (!this.#socket.destroyed) this.#socket.end().resume();
  }

  #enter(phase: Phase): void {
    if (phase !== this.#phase) this.#waitedMs = 0;
    this.#phase = phase;
  }
}

function badRequest({ status, message }: HeadFault): HttpAnswer {
  return { status, body: `bad request: ${message}\n` };
}
