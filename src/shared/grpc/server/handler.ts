import type { EventEmitter } from "node:events";
import { Readable } from "node:stream";
import {
  status as Code,
  type handleBidiStreamingCall,
  type handleServerStreamingCall,
  type handleUnaryCall,
  type ServerDuplexStream,
  type ServerUnaryCall,
  type ServerWritableStream,
} from "@grpc/grpc-js";
import { MeshError } from "../../core/mesh-error.ts";
import type { ServiceKey } from "../../core/names.ts";
import type { Principal } from "../../listener/authorizer.ts";
import { toServiceError } from "../status.ts";
import { callerIdentityOf, onRevoked } from "./authenticate.ts";
import { shareLargeMessages } from "./base-call.ts";
import type { CountFinishedCall } from "./finished-calls.ts";
import { joinSmallWrites } from "./joined-writes.ts";
import { afterQueuedFrames, type PeerEnd, watchPeerEnd } from "./peer-end.ts";
import { http2StreamOf, resetIfPeerNotReading } from "./unread-answers.ts";

/**
 * Wrappers that make handlers safe. An unhandled rejection in a handler, or a lone surrogate in an error's text, would
 * crash the process, because grpc-js catches neither. These wrappers turn every failure into a status, and send only a
 * MeshError's text to the peer.
 */

/** A callback for failures other than MeshError, which are hidden from the peer but must reach the operator. */
export type UnexpectedErrorHandler = (error: unknown, path: string) => void;

const warn: UnexpectedErrorHandler = (error, path) => {
  const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
  process.emitWarning(`${path} failed unexpectedly: ${text}`);
};

/**
 * The default for a handler's third argument, a callback that counts calls by status more cheaply than an interceptor.
 * A call that the client cancelled, or whose deadline passed, counts as CANCELLED.
 */
const uncounted: CountFinishedCall = () => undefined;

export interface CallContext {
  readonly principal: Principal;
  /** Aborts when the caller cancels, its deadline passes or its connection breaks. */
  readonly signal: AbortSignal;
  /** Returns an object that shows how the peer ended the stream, once it has ended. Call it while the stream is open. */
  peerEnd(): PeerEnd;
  /** Makes the caller open a new connection for its next calls. Open calls continue. */
  goAway(): void;
  /** Returns the first value of a request header, or `""` if the header is missing. */
  header(name: string): string;
}

type AnyCall =
  | ServerUnaryCall<unknown, unknown>
  | Pick<ServerDuplexStream<unknown, unknown>, "cancelled" | "getPeer" | "metadata" | "once">;

/** A call's principal. Looks up the peer address lazily, because that costs as much as decoding a registration. */
class Caller implements Principal {
  readonly name: string;
  declare readonly holder?: string;
  declare readonly services?: readonly ServiceKey[];
  readonly #call: AnyCall;
  #peer: string | undefined;

  constructor(call: AnyCall) {
    const { name, member } = callerIdentityOf(call.metadata);
    this.name = name;
    this.#call = call;
    if (member === undefined) return;
    this.holder = member.holder;
    this.services = member.services;
  }

  get peer(): string {
    this.#peer ??= this.#call.getPeer();
    return this.#peer;
  }
}

/** A call context that creates its abort signal lazily, because most handlers finish before they could be cancelled. */
class Context implements CallContext {
  readonly principal: Principal;
  readonly #call: AnyCall;
  #signal: AbortSignal | undefined;

  constructor(call: AnyCall) {
    this.#call = call;
    this.principal = new Caller(call);
  }

  get signal(): AbortSignal {
    this.#signal ??= this.#watch();
    return this.#signal;
  }

  peerEnd(): PeerEnd {
    return watchPeerEnd(this.#call);
  }

  goAway(): void {
    http2StreamOf(this.#call)?.session?.close();
  }

  header(name: string): string {
    return String(this.#call.metadata.get(name)[0] ?? "");
  }

  #watch(): AbortSignal {
    const controller = new AbortController();
    if (this.#call.cancelled) controller.abort();
    else (this.#call as EventEmitter).once("cancelled", () => controller.abort());
    return controller.signal;
  }
}

/** Wraps a unary handler, which may throw or reject. */
export function unaryHandler<Request, Response>(
  handle: (request: Request, context: CallContext) => Response | Promise<Response>,
  unexpected: UnexpectedErrorHandler = warn,
): handleUnaryCall<Request, Response> {
  return (call, callback, finished: CountFinishedCall = uncounted) => {
    const fail = (error: unknown): void => {
      report(error, call.getPath(), unexpected);
      const failure = toServiceError(error);
      finished(call.cancelled ? Code.CANCELLED : failure.code);
      callback(failure);
    };
    try {
      if (call.request instanceof MeshError) throw call.request;
      const response = handle(call.request, new Context(call));
      if (response instanceof Promise) {
        response
          .then((value) => {
            callback(null, value);
            finished(call.cancelled ? Code.CANCELLED : Code.OK);
          })
          .catch(fail);
      } else {
        callback(null, response);
        finished(Code.OK);
      }
    } catch (error) {
      fail(error);
    }
  };
}

/** The server's end of a bidirectional stream. Its methods do nothing after the stream has ended. */
export interface OutgoingStream<Response> {
  /** Sends a message. Returns false if the peer reads too slowly; then wait for `writable`. */
  write(message: Response): boolean;
  /** Ends the stream with the status OK, after the messages already written. */
  end(): void;
  /** Ends the stream with an error, after what was written. */
  fail(error: unknown): void;
}

/** The limit on concurrently processed messages per stream. Beyond it, the server stops reading. */
const MAX_PENDING = 64;

/** Receives the events of a bidirectional stream. An exception or rejection in a callback ends the stream. */
export interface StreamListener<Request> {
  /** Called for each message in order, without awaiting the previous message's promise. */
  message(request: Request): void | Promise<void>;
  /** Called when the peer has finished sending. If omitted, the stream then ends with OK. */
  halfClosed?(): void;
  /** Delays `halfClosed` by two round trips, so that a cancellation is not mistaken for a half-close. */
  readonly confirmsHalfClose?: boolean;
  /** Called when backpressure ends. If omitted, the server stops reading requests while the peer reads no responses. */
  writable?(): void;
  /** Called exactly once, whichever side ended the stream; never during `open`. */
  closed?(): void;
}

/** Wraps a bidirectional stream handler. `open` may write, end or fail synchronously. */
export function duplexHandler<Request, Response>(
  open: (stream: OutgoingStream<Response>, context: CallContext) => StreamListener<Request>,
  unexpected: UnexpectedErrorHandler = warn,
): handleBidiStreamingCall<Request, Response> {
  return (call, _respond?: unknown, finished: CountFinishedCall = uncounted) => {
    shareLargeMessages(call);
    joinSmallWrites(call);
    const stream = new SafeStream<Request, Response>(call, unexpected, finished);
    stream.guard(() => stream.listen(open(stream, new Context(call))));
  };
}

/** A handler of one request and a stream of responses. The listener receives the request as its only message. */
export function serverStreamHandler<Request, Response>(
  open: (stream: OutgoingStream<Response>, context: CallContext) => StreamListener<Request>,
  unexpected: UnexpectedErrorHandler = warn,
): handleServerStreamingCall<Request, Response> {
  return (call, _respond?: unknown, finished: CountFinishedCall = uncounted) => {
    shareLargeMessages(call);
    joinSmallWrites(call);
    const stream = new SafeStream<Request, Response>(call, unexpected, finished);
    stream.guard(() => stream.listen(open(stream, new Context(call))));
    stream.received(call.request);
  };
}

type StreamingCall<Request, Response> =
  ServerDuplexStream<Request, Response> | ServerWritableStream<Request, Response>;

/**
 * The key under which a call stores its stream. All calls can thus share event listeners, which saves five closures per
 * idle watcher.
 */
const STREAM = Symbol("stream");

interface CallWithStream {
  [STREAM]: SafeStream<unknown, unknown>;
}

function onData(this: CallWithStream, request: unknown): void {
  this[STREAM].received(request);
}

function onDrain(this: CallWithStream): void {
  this[STREAM].drained();
}

/**
 * Delays reporting a half-close, because a broken stream also emits `end`, one tick before grpc-js reports the break.
 * Treating that as a clean exit would mark a drain SAFE while a disconnected agent still sends requests.
 */
function onEnd(this: CallWithStream): void {
  setImmediate(() => this[STREAM].halfClosed());
}

function onClose(this: CallWithStream): void {
  this[STREAM].broke();
}

class SafeStream<Request, Response> implements OutgoingStream<Response> {
  readonly #call: StreamingCall<Request, Response>;
  readonly #unexpected: UnexpectedErrorHandler;
  readonly #finished: CountFinishedCall;
  #listener: StreamListener<Request> | undefined;
  #isOpen = true;
  /** Cancels the unread-response timer. Set while responses are waiting for the peer to read them. */
  #stopWatch: (() => void) | undefined;
  #pendingCount = 0;

  constructor(
    call: StreamingCall<Request, Response>,
    unexpected: UnexpectedErrorHandler,
    finished: CountFinishedCall,
  ) {
    this.#call = call;
    this.#unexpected = unexpected;
    this.#finished = finished;
    (call as unknown as CallWithStream)[STREAM] = this as SafeStream<unknown, unknown>;
    call.on("cancelled", onClose);
    call.on("close", onClose);
    onRevoked(call.metadata, (error) => this.fail(error));
  }

  listen(listener: StreamListener<Request>): void {
    this.#listener = listener;
    this.#call.on("data", onData);
    this.#call.on("drain", onDrain);
    this.#call.on("end", onEnd);
  }

  received(request: Request): void {
    this.#whileOpen((listener) => {
      if (request instanceof MeshError) throw request;
      const pending = listener.message(request);
      return pending instanceof Promise ? this.#counted(pending) : undefined;
    });
  }

  drained(): void {
    this.#stopWatch?.();
    this.#stopWatch = undefined;
    this.#pace();
    this.#whileOpen((listener) => listener.writable?.());
  }

  halfClosed(): void {
    const notify = (): void =>
      this.#whileOpen((listener) => (listener.halfClosed ? listener.halfClosed() : this.end()));
    if (this.#isOpen && this.#listener?.confirmsHalfClose) afterQueuedFrames(this.#call, notify);
    else notify();
  }

  write(message: Response): boolean {
    if (!this.#isOpen) return false;
    const isWritable = this.#call.write(message);
    if (!isWritable && this.#stopWatch === undefined) {
      this.#stopWatch = resetIfPeerNotReading(this.#call);
      this.#pace();
    }
    return isWritable;
  }

  end(): void {
    if (!this.#isOpen) return;
    this.#call.end();
    this.#stopWatch ??= resetIfPeerNotReading(this.#call);
    this.#close(Code.OK);
  }

  fail(error: unknown): void {
    if (!this.#isOpen) return;
    report(error, this.#call.getPath(), this.#unexpected);
    const failure = toServiceError(error);
    this.#call.emit("error", failure);
    this.#stopWatch ??= resetIfPeerNotReading(this.#call);
    this.#close(failure.code);
  }

  broke(): void {
    this.#stopWatch?.();
    if (this.#isOpen) this.#close(Code.CANCELLED);
  }

  /** Runs a step of the handler. A synchronous or asynchronous failure ends only this stream. */
  guard(step: () => void | Promise<void>): void {
    try {
      const pending = step();
      if (pending instanceof Promise) pending.catch((error: unknown) => this.fail(error));
    } catch (error) {
      this.fail(error);
    }
  }

  async #counted(pending: Promise<void>): Promise<void> {
    this.#pendingCount++;
    this.#pace();
    try {
      await pending;
    } finally {
      this.#pendingCount--;
      this.#pace();
    }
  }

  /** Applies backpressure: pauses reading while too many messages or responses are pending. */
  #pace(): void {
    if (!(this.#call instanceof Readable)) return;
    const mustWait =
      this.#pendingCount >= MAX_PENDING ||
      (this.#stopWatch !== undefined && this.#listener?.writable === undefined);
    if (mustWait) this.#call.pause();
    else if (this.#isOpen && this.#call.isPaused()) this.#call.resume();
  }

  #whileOpen(step: (listener: StreamListener<Request>) => void | Promise<void>): void {
    const listener = this.#listener;
    if (this.#isOpen && listener !== undefined) this.guard(() => step(listener));
  }

  /** Marks the stream closed. Notifies the listener in a microtask, so `closed` never runs inside its own `end` call. */
  #close(code: Code): void {
    this.#isOpen = false;
    this.#finished(code);
    queueMicrotask(() => {
      try {
        this.#listener?.closed?.();
      } catch (error) {
        report(error, this.#call.getPath(), this.#unexpected);
      }
    });
  }
}

function report(error: unknown, path: string, unexpected: UnexpectedErrorHandler): void {
  if (!(error instanceof MeshError)) unexpected(error, path);
}
