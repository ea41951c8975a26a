import { ByteQueue } from "./byte-queue.ts";
import type { FrameOutput } from "./frame-output.ts";
import {
  CANCEL,
  DATA,
  END_STREAM,
  MAX_FRAME_BYTES,
  NO_ERROR,
  PROTOCOL_ERROR,
  RST_STREAM,
  WINDOW_UPDATE,
} from "./frames.ts";
import { type Http2LinkStats, ReceiveWindow } from "./receive-window.ts";
import { type Timeout, ticker } from "./ticker.ts";
import type { WindowBudget } from "./window-budget.ts";

export interface StreamHandler {
  /** @param bytes are borrowed: copy what you keep. */
  data(bytes: Buffer, from: number, to: number, isEnd: boolean): void;
  reset(code: number): void;
  /** The stream or its connection is lost. @param isRefused the peer has not processed the stream. */
  lost(detail: string, isRefused: boolean): void;
  /** Called after data was sent, so that the sender of that data can be granted the same amount of credit. */
  sent(byteCount: number): void;
  /** Called when the stream times out at its `dueTick`. */
  overdue(): void;
}

export interface StreamConnection {
  readonly output: FrameOutput;
  readonly link: Http2LinkStats;
  /** The peer's flow-control window for all streams together. */
  sendWindow: number;
  /** Streams whose data waits only for the connection (its window or its blocked output), not for their own windows. */
  readonly blocked: Set<Http2Stream>;
  /** The total number of queued bytes in all streams. */
  heldBytes: number;
  /** Whether the peer is a client, to which this side responds. */
  readonly answers: boolean;
  /** Removes a stream that both sides have ended, or that was reset. */
  forget(stream: Http2Stream): void;
  resetSent(id: number): void;
  /** Called once per chunk of stream data, not per frame, because a peer could multiply frames with tiny windows. */
  carried(): void;
}

/** How long queued response data waits for a peer that does not read. Source: Envoy's default for idle streams. */
const MAX_UNREAD_MS = 300_000;

/** The time that a client gets to read an early response. */
const LATE_RESET_MS = 200;

const NOTHING = Buffer.alloc(0);

/** One end of a stream. Sends as much as flow control allows, and queues the rest. */
export class Http2Stream implements Timeout {
  readonly id: number;
  user: StreamHandler | undefined;
  /** The peer's flow-control window for this stream. */
  sendWindow: number;
  hasPeerEnded = false;
  /** Whether the stream is closed in both directions. */
  isClosed = false;
  /** Whether this side has sent the head of its final response, or of its request. */
  isAnswered = false;
  /** The timer tick at which the stream times out and `overdue` is called; see `timeOutAt`. */
  dueTick = Number.POSITIVE_INFINITY;
  queueIndex = -1;
  /** Whether the request is malformed. If so, the stream is reset after the response. Source: RFC 9113, 8.1.1. */
  isMalformed = false;
  /**
   * When to reset the stream after a response that precedes the end of the request. Some clients, such as curl 7.88,
   * discard a response that arrives together with a reset. A body that fits the initial window needs no reset.
   */
  earlyReset: "now" | "later" | "never" = "now";
  readonly #carrier: StreamConnection;
  readonly #window: ReceiveWindow;
  /** Data that waits to be sent. The receive window of its source stream limits the amount. */
  readonly #held: ByteQueue;
  /** What ends the stream after the queued data: trailers or an empty buffer. `undefined` until the end is known. */
  #last: Buffer | undefined;
  #hasEnded = false;

  /** @param budget the budget of the client whose request the stream carries. */
  constructor(id: number, carrier: StreamConnection, sendWindow: number, budget: WindowBudget) {
    this.id = id;
    this.#carrier = carrier;
    this.sendWindow = sendWindow;
    this.#window = new ReceiveWindow(carrier.link, budget);
    this.#held = new ByteQueue(budget);
  }

  /** Whether data is queued because the peer does not read. */
  get hasQueuedData(): boolean {
    return this.#held.length > 0;
  }

  headers(block: Buffer, isEnd: boolean, isInterim = false): void {
    if (this.isClosed) return;
    this.isAnswered ||= !isInterim;
    if (this.#held.length > 0) {
      // Headers after data are always trailers.
      this.#last = block;
      this.#wait();
      return;
    }
    this.#carrier.output.headers(isEnd ? END_STREAM : 0, this.id, block);
    if (isEnd) this.#ended();
  }

  /** @param bytes are borrowed: copy what you keep. */
  data(bytes: Buffer, from: number, to: number, isEnd: boolean): void {
    if (this.isClosed) return;
    const length = to - from;
    const carrier = this.#carrier;
    if (length > 0) carrier.carried();
    const isFree =
      this.#held.length === 0 &&
      length <= this.sendWindow &&
      length <= carrier.sendWindow &&
      length <= MAX_FRAME_BYTES &&
      !carrier.output.isBlocked;
    if (!isFree && length > 0) {
      this.#hold(bytes, from, to, isEnd);
      return;
    }
    // Skip empty frames: they have no effect, and endpoints may treat many of them as an attack.
    if (length === 0 && !isEnd) return;
    if (this.#held.length > 0) {
      this.#last = NOTHING;
      this.#wait();
      return;
    }
    this.sendWindow -= length;
    carrier.sendWindow -= length;
    carrier.output.frame(DATA, isEnd ? END_STREAM : 0, this.id, bytes, from, to);
    if (length > 0) this.user?.sent(length);
    if (isEnd) this.#ended();
  }

  flush(): void {
    const carrier = this.#carrier;
    const held = this.#held;
    while (held.length > 0) {
      const room = Math.min(MAX_FRAME_BYTES, this.sendWindow, carrier.sendWindow);
      if (room <= 0 || carrier.output.isBlocked) {
        this.#wait();
        return;
      }
      const piece = held.take(room);
      const size = piece.length;
      const isEnd = held.length === 0 && this.#last?.length === 0;
      this.sendWindow -= size;
      carrier.sendWindow -= size;
      carrier.output.frame(DATA, isEnd ? END_STREAM : 0, this.id, piece, 0, size);
      carrier.heldBytes -= size;
      this.user?.sent(size);
      if (isEnd) this.#ended();
    }
    carrier.blocked.delete(this);
    if (this.#last === undefined || this.#hasEnded || this.isClosed) return;
    carrier.output.headers(END_STREAM, this.id, this.#last);
    this.#ended();
  }

  /** Replaces the timeout. An infinite tick cancels it. */
  timeOutAt(tick: number): void {
    if (!this.isClosed) ticker.schedule(this, tick);
  }

  overdue(): void {
    if (this.#last === undefined) this.user?.overdue();
    // The whole message is already queued, so a timeout means that the peer is not reading.
    else this.reset(CANCEL);
  }

  /** @returns `false` if the peer has exceeded its window. */
  countReceivedData(byteCount: number): boolean {
    return this.#window.take(byteCount);
  }

  /** Enlarges the receive window to the size that earlier streams needed. Called after the request's head. */
  openWindow(): void {
    this.#grant(this.#window.open());
  }

  /** Called after received data was forwarded. Lets the peer send the same amount again. */
  credit(byteCount: number): void {
    if (!this.hasPeerEnded && !this.isClosed) this.#grant(this.#window.credit(byteCount));
  }

  /** Closes the stream if both sides have ended it. */
  settle(): void {
    if (this.hasPeerEnded && this.#hasEnded) this.close();
  }

  reset(code: number): void {
    if (this.isClosed) return;
    this.#carrier.output.number(RST_STREAM, this.id, code);
    this.#carrier.resetSent(this.id);
    this.close();
  }

  /** Ends an upstream stream that is no longer needed. @param code the reset code if the response is incomplete */
  abandon(code: number): void {
    if (!this.hasPeerEnded) this.reset(code);
    else if (!this.#hasEnded) this.reset(NO_ERROR);
  }

  /** Drops waiting data, and reports no further events. */
  close(): void {
    if (this.isClosed) return;
    this.timeOutAt(Number.POSITIVE_INFINITY);
    this.isClosed = true;
    this.user = undefined;
    this.#carrier.heldBytes -= this.#held.length;
    this.#held.clear();
    this.#window.close();
    this.#carrier.blocked.delete(this);
    this.#carrier.forget(this);
  }

  #grant(increment: number): void {
    if (increment > 0) this.#carrier.output.number(WINDOW_UPDATE, this.id, increment);
  }

  #hold(bytes: Buffer, from: number, to: number, isEnd: boolean): void {
    this.#held.add(bytes, from, to);
    this.#carrier.heldBytes += to - from;
    if (isEnd) this.#last = NOTHING;
    // Send as much as the window allows.
    this.flush();
  }

  /** Waits for the peer to open the window of the stream or of the connection. */
  #wait(): void {
    // Each window update scans `blocked`, so list only the streams that are not blocked by their own windows.
    if (this.sendWindow > 0) this.#carrier.blocked.add(this);
    else this.#carrier.blocked.delete(this);
    // The client's stream has the timeouts for a request that its endpoint does not read.
    if (this.#last !== undefined && this.#carrier.answers)
      this.timeOutAt(ticker.after(MAX_UNREAD_MS));
  }

  #ended(): void {
    this.#hasEnded = true;
    if (this.isMalformed) this.reset(PROTOCOL_ERROR);
    else if (this.hasPeerEnded) this.close();
    else if (this.earlyReset !== "now") {
      const { output } = this.#carrier;
      if (this.earlyReset === "later")
        setTimeout(() => output.number(RST_STREAM, this.id, NO_ERROR), LATE_RESET_MS).unref();
      // The connection ignores the remaining frames, as it does after a reset.
      this.#carrier.resetSent(this.id);
      this.close();
    }
    // The rest of the request is not needed after the response. Source: RFC 9113, 8.1.
    else if (this.#carrier.answers) this.reset(NO_ERROR);
  }
}
