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
import { MeshError } from "../../../core/model/mesh-error.ts";
import type { ServiceKey } from "../../../core/model/names.ts";
import type { Principal } from "../../../ports/authorizer.ts";
import { toServiceError } from "../status.ts";
import { identityOf, onRevoked } from "./authenticate.ts";
import { shareLargeMessages } from "./base-call.ts";
import type { CountEnd } from "./finished-calls.ts";
import { afterQueuedFrames, type PeerEnd, peerEndOf } from "./peer-end.ts";
import { http2StreamOf, resetWhenUnread } from "./unread-answers.ts";

/**
 * Wrappers that make handlers safe. A promise that a handler leaves rejected, or a lone
 * surrogate in an error's text, would end the process: grpc-js catches neither. Here every
 * failure becomes a status, and only a MeshError's text reaches the peer.
 */

/** Told of every failure that is not a MeshError: the peer learns nothing of it, the operator must. */
export type UnexpectedError = (error: unknown, path: string) => void;

/** On stderr, unless the program has a better place. */
const warn: UnexpectedError = (error, path) => {
  const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
  process.emitWarning(`${path} failed unexpectedly: ${text}`);
};

/**
 * The server gives each handler a third argument, which counts how its calls ended: an interceptor
 * would cost every call some objects. A caller that gave up, also because of a deadline, counts as CANCELLED.
 */
const uncounted: CountEnd = () => undefined;

/** What a handler knows of its caller. */
export interface CallContext {
  readonly principal: Principal;
  /** Aborts when the caller cancels, its deadline passes or its connection breaks. */
  readonly signal: AbortSignal;
  /** To be asked for while the stream is open; tells how it ended afterwards. */
  peerEnd(): PeerEnd;
  /** Makes the caller open a new connection for its next calls. Open ones continue. */
  goAway(): void;
}

type AnyCall =
  | ServerUnaryCall<unknown, unknown>
  | Pick<ServerDuplexStream<unknown, unknown>, "cancelled" | "getPeer" | "metadata" | "once">;

/** Looks its address up on demand: that costs as much as reading a whole registration. */
class Caller implements Principal {
  readonly name: string;
  declare readonly holder?: string;
  declare readonly services?: readonly ServiceKey[];
  readonly #call: AnyCall;
  #peer: string | undefined;

  constructor(call: AnyCall) {
    const { name, member } = identityOf(call.metadata);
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

/** Creates its signal on demand: most handlers are done before they could be cancelled. */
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
    return peerEndOf(this.#call);
  }

  goAway(): void {
    http2StreamOf(this.#call)?.session?.close();
  }

  #watch(): AbortSignal {
    const controller = new AbortController();
    if (this.#call.cancelled) controller.abort();
    else this.#call.once("cancelled", () => controller.abort());
    return controller.signal;
  }
}

/** A handler of one request and one response; it may throw or reject. */
export function unary<Request, Response>(
  handle: (request: Request, context: CallContext) => Response | Promise<Response>,
  unexpected: UnexpectedError = warn,
): handleUnaryCall<Request, Response> {
  return (call, callback, finished: CountEnd = uncounted) => {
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

/** The server's end of a bidirectional stream. Everything is ignored once it ended. */
export interface OutgoingStream<Response> {
  /** False when the peer reads too slowly: send nothing more until `writable`. */
  write(message: Response): boolean;
  /** Ends the stream with OK, after what was written. */
  end(): void;
  /** Ends the stream with an error, after what was written. */
  fail(error: unknown): void;
}

/** Messages whose promises are open. A client that sends more waits, so that it cannot pile up work. */
const MAX_PENDING = 64;

/** What happens on a bidirectional stream. What it throws or rejects ends the stream. */
export interface StreamListener<Request> {
  /** Messages come in order; one does not wait for the promise of the one before. */
  message(request: Request): void | Promise<void>;
  /** The peer will send nothing more. Without this, the stream then ends with OK. */
  halfClosed?(): void;
  /** Delays `halfClosed` by two round trips, so that a cancellation is not mistaken for a half-close. */
  readonly confirmsHalfClose?: boolean;
  /**
   * The stream takes writes again. A listener without this answers its messages: no more are read while the peer does not
   * read the answers.
   */
  writable?(): void;
  /** Called exactly once, whichever side ended the stream; never during `open`. */
  closed?(): void;
}

/** A handler of a bidirectional stream. `open` may write, end and fail at once. */
export function duplex<Request, Response>(
  open: (stream: OutgoingStream<Response>, context: CallContext) => StreamListener<Request>,
  unexpected: UnexpectedError = warn,
): handleBidiStreamingCall<Request, Response> {
  return (call, _respond?: unknown, finished: CountEnd = uncounted) => {
    shareLargeMessages(call);
    const stream = new SafeStream<Request, Response>(call, unexpected, finished);
    stream.guard(() => stream.listen(open(stream, new Context(call))));
  };
}

/** A handler of one request and a stream of responses. The listener receives the request as its only message. */
export function serverStream<Request, Response>(
  open: (stream: OutgoingStream<Response>, context: CallContext) => StreamListener<Request>,
  unexpected: UnexpectedError = warn,
): handleServerStreamingCall<Request, Response> {
  return (call, _respond?: unknown, finished: CountEnd = uncounted) => {
    shareLargeMessages(call);
    const stream = new SafeStream<Request, Response>(call, unexpected, finished);
    stream.guard(() => stream.listen(open(stream, new Context(call))));
    stream.received(call.request);
  };
}

type StreamingCall<Request, Response> =
  | ServerDuplexStream<Request, Response>
  | ServerWritableStream<Request, Response>;

/** Where a call keeps its stream: shared listeners instead of five closures for each idle watcher. */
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
 * Of a stream that broke, too, what can be read ends, a tick before grpc-js says that it broke. Taken
 * for a goodbye, that would make a drain SAFE while an agent that is cut off still sends requests.
 */
function onEnd(this: CallWithStream): void {
  setImmediate(() => this[STREAM].halfClosed());
}

function onClose(this: CallWithStream): void {
  this[STREAM].broke();
}

class SafeStream<Request, Response> implements OutgoingStream<Response> {
  readonly #call: StreamingCall<Request, Response>;
  readonly #unexpected: UnexpectedError;
  readonly #finished: CountEnd;
  #listener: StreamListener<Request> | undefined;
  #isOpen = true;
  /** Set while answers wait for the peer. */
  #stopWatch: (() => void) | undefined;
  #pendingCount = 0;

  constructor(
    call: StreamingCall<Request, Response>,
    unexpected: UnexpectedError,
    finished: CountEnd,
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
      this.#stopWatch = resetWhenUnread(this.#call);
      this.#pace();
    }
    return isWritable;
  }

  end(): void {
    if (!this.#isOpen) return;
    this.#call.end();
    this.#stopWatch ??= resetWhenUnread(this.#call);
    this.#close(Code.OK);
  }

  fail(error: unknown): void {
    if (!this.#isOpen) return;
    report(error, this.#call.getPath(), this.#unexpected);
    const failure = toServiceError(error);
    this.#call.emit("error", failure);
    this.#stopWatch ??= resetWhenUnread(this.#call);
    this.#close(failure.code);
  }

  /** The peer is gone, or waits no more. */
  broke(): void {
    this.#stopWatch?.();
    if (this.#isOpen) this.#close(Code.CANCELLED);
  }

  /** Runs a step of the handler; its failure, now or later, ends the stream and nothing else. */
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

  /** Stops reading while too much waits, and goes on afterwards. */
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

  /** Later, so that a listener never hears of the end inside its own call of `end`. */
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

function report(error: unknown, path: string, unexpected: UnexpectedError): void {
  if (!(error instanceof MeshError)) unexpected(error, path);
}
