import { Readable } from "node:stream";
import { FormData } from "undici";
import { withOwnForm } from "./own-form.ts";

/** Bytes of a stream that are kept for a retry, as many as an agent keeps. */
const MAX_REPLAYED_BYTES = 64 * 1024;

/**
 * The body of a program's request: bytes that can be sent again, or a stream that can be read only once,
 * such as every body of `fetch`. A stream is first read when an endpoint is connected, so a failed connect
 * loses nothing. A short one is kept for another attempt.
 */
export class ProgramBody {
  /** Error of the program's own stream; `undefined` without one. */
  fault: Error | undefined;
  /** The endpoint takes more, and the program's stream has not given it yet. */
  isAwaited = false;
  readonly #body: unknown;
  readonly #isOnce: boolean;
  #isConsumed = false;
  #isComplete = false;
  #kept: (string | Uint8Array)[] = [];
  #keptBytes = 0;
  #onWhole: ((body: unknown) => void) | undefined;

  constructor(body: unknown) {
    this.#body = sendable(body);
    this.#isOnce = isReadOnce(this.#body);
  }

  get canReplay(): boolean {
    return !this.#isConsumed || (this.#isComplete && this.#keptBytes <= MAX_REPLAYED_BYTES);
  }

  /** Whether the bytes come from a stream, at the program's own pace. */
  get isStream(): boolean {
    return this.#isOnce;
  }

  /** The body as undici takes it, for one attempt. */
  forAttempt(): unknown {
    if (this.#isComplete) return this.#kept;
    return this.#isOnce ? this.#read() : this.#body;
  }

  /** Calls `use` with a body that can be sent a second time, once there is one. */
  whenWhole(use: (body: unknown) => void): void {
    if (this.#isOnce) this.#onWhole = use;
    else use(this.#body);
  }

  /** Destroys the stream of a request that failed before the stream was read. */
  discard(): void {
    if (!this.#isOnce || this.#isConsumed) return;
    const { destroy } = this.#body as { destroy?: () => void };
    if (typeof destroy === "function") destroy.call(this.#body);
  }

  async *#read(): AsyncGenerator<unknown> {
    this.#isConsumed = true;
    this.isAwaited = true;
    try {
      for await (const chunk of this.#body as AsyncIterable<string | Uint8Array>) {
        this.isAwaited = false;
        this.#keep(chunk);
        yield chunk;
        this.isAwaited = true;
      }
      this.isAwaited = false;
      this.#isComplete = true;
      if (this.canReplay)
        this.#onWhole?.(Buffer.concat(this.#kept.map((part) => Buffer.from(part))));
    } catch (error) {
      this.fault = error instanceof Error ? error : new Error(String(error));
      throw this.fault;
    }
  }

  #keep(chunk: string | Uint8Array): void {
    this.#keptBytes += Buffer.byteLength(chunk);
    if (this.#keptBytes <= MAX_REPLAYED_BYTES) this.#kept.push(chunk);
    else this.#kept = [];
  }
}

/** Converts any body that the platform's `fetch` or undici's `request` accepts to one for undici's pools. */
function sendable(body: unknown): unknown {
  if (body instanceof Readable) return wholeOf(body);
  if (body instanceof URLSearchParams) return blobOf(body);
  if (isOldStream(body)) return new Readable().wrap(body);
  return withOwnForm(body, FormData);
}

/** Turns a stream that has buffered its whole content into bytes, which have a length and can be sent again. */
function wholeOf(stream: Readable): unknown {
  // No public property shows this before the end is read; undici uses this one as well.
  const { _readableState: state } = stream as Partial<WithState>;
  const isWhole = state?.ended === true && !stream.readableObjectMode && !stream.destroyed;
  return isWhole ? (stream.read() ?? "") : stream;
}

interface WithState {
  readonly _readableState: { readonly ended: boolean };
}

/** A Blob has a length and a type, which undici sends when the program sets none. */
function blobOf(parameters: URLSearchParams): Blob {
  const type = "application/x-www-form-urlencoded;charset=utf-8";
  return new Blob([parameters.toString()], { type });
}

/** True for a stream that can be piped but not iterated, such as those of the package `form-data`. */
function isOldStream(body: unknown): body is NodeJS.ReadableStream {
  if (typeof body !== "object" || body === null) return false;
  return "pipe" in body && !(Symbol.asyncIterator in body);
}

function isReadOnce(body: unknown): boolean {
  if (typeof body !== "object" || body === null) return false;
  if (ArrayBuffer.isView(body) || body instanceof FormData) return false;
  return Symbol.asyncIterator in body || Symbol.iterator in body;
}
