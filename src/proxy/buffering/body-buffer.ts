import { startPeerTimeout } from "../../shared/core/peer-timeout.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import type { Patience } from "../core/default-buffering.ts";
import { UploadRateMonitor } from "../relay/upload-rate-monitor.ts";
import type { BodySpool } from "./body-spool.ts";

/** The period over which a client must keep up the minimum upload rate. Source: nginx, `client_body_timeout`. */
const PACE_MS = 60_000;

const NOTHING = Buffer.alloc(0);

/** How the reception of a body has ended. With `sending`, the request goes on to an endpoint. */
export type Reception =
  "sending" | "client-gone" | "invalid" | "too-large" | "no-room" | "too-slow";

/** The side of an exchange that receives its body into a `BodyBuffer`, and sends it from there. */
export interface BufferedExchange {
  /** Lets the client go on after `add` has returned `false`. */
  resumeClient(): void;
  /** @param length the length that the request must declare; `undefined` if the rest of the body is streamed */
  beginSending(length: number | undefined): void;
  /** Sends a piece, which is valid only during the call. @returns `false` to pause until `BodyBuffer.resume` */
  forward(piece: Buffer, isLast: boolean): boolean;
  /** The stored body cannot be read, so the request must be aborted. */
  bodyLost(): void;
}

export type OpenBodyBuffer = (exchange: BufferedExchange) => BodyBuffer;

export interface BodyBufferOptions {
  readonly clock: Pick<Clock, "after">;
  readonly spool: BodySpool;
  /** If set, a body that exceeds these limits or finds no room is streamed. Default: the body is sent only as a whole. */
  readonly patience?: Patience | undefined;
  /** Called once. */
  readonly received: (reception: Reception) => void;
  readonly diskFailed: (cause: Error | "no-room") => void;
}

/**
 * In `receiving`, the body goes to the spool. In `storing`, the last writes to the disk are awaited. In `sending`, the
 * spool is handed on. In `streaming`, the spool is used up, and the rest of the body passes through.
 */
type Phase = "receiving" | "storing" | "sending" | "streaming" | "over";

/** Takes a request body at the client's pace, and then hands it on at the instance's pace. */
export class BodyBuffer {
  /** Whether the sending began before the client had ended the body. */
  isPartial = false;
  readonly #exchange: BufferedExchange;
  readonly #options: BodyBufferOptions;
  readonly #pace = new UploadRateMonitor();
  /** The parts that arrived after the spool, while the client was being paused. */
  readonly #late: Buffer[] = [];
  #phase: Phase = "receiving";
  #hasEnded = false;
  #cancelTimer: (() => void) | undefined;
  #position = 0;
  #isPaused = false;
  #isReading = false;

  constructor(exchange: BufferedExchange, options: BodyBufferOptions) {
    this.#exchange = exchange;
    this.#options = options;
    const { patience } = options;
    if (patience?.stallMs === undefined) this.#watchPace();
    else this.#watchStall(patience.stallMs, patience.totalMs);
  }

  get isReceiving(): boolean {
    return this.#phase === "receiving";
  }

  /** Copies a part of the body. @returns `false` if the client should pause until `resumeClient` */
  add(part: Buffer): boolean {
    if (this.#phase === "over") return true;
    if (this.#phase === "streaming") return this.#exchange.forward(part, false);
    if (!this.isReceiving) {
      this.#late.push(Buffer.from(part));
      return false;
    }
    const { spool, patience } = this.#options;
    this.#pace.bytes += part.length;
    const writing = spool.add(part);
    if (writing === "no-room") this.#foundNoRoom();
    else if (patience !== undefined && spool.length > patience.bytes) this.#stopReceiving();
    else if (writing === undefined) return true;
    else {
      // One read from the client can cause many writes.
      writing.then(
        () => this.isReceiving && writing === spool.stored() && this.#exchange.resumeClient(),
        () => this.isReceiving && this.#stopReceiving(),
      );
    }
    // A client whose request was refused goes on, so that it reads its response.
    return (this.#phase as Phase) === "over";
  }

  /** The client has sent all of the body. */
  end(): void {
    this.#hasEnded = true;
    if (this.#phase === "streaming") this.#exchange.forward(NOTHING, true);
    else if (this.isReceiving) this.#stopReceiving();
  }

  /** Drops the body, unless it is complete and is being sent. */
  fail(reception: Exclude<Reception, "sending">): void {
    const isHeld = this.#phase === "receiving" || this.#phase === "storing";
    if (isHeld || !this.#hasEnded) this.close();
    if (isHeld) this.#options.received(reception);
  }

  /** The endpoint takes more of the body. */
  resume(): void {
    if (this.#phase === "streaming") this.#exchange.resumeClient();
    this.#isPaused = false;
    if (this.#isReading || this.#phase !== "sending") return;
    this.#isReading = true;
    this.#forward().catch((error: Error) => {
      if (this.#phase === "over") return;
      this.#options.diskFailed(error);
      this.#exchange.bodyLost();
    });
  }

  /** Frees the body's room. Call it at the end of the request. */
  close(): void {
    this.#phase = "over";
    this.#cancelTimer?.();
    this.#options.spool.close();
  }

  #foundNoRoom(): void {
    this.#options.diskFailed("no-room");
    if (this.#options.patience === undefined) this.fail("no-room");
    else this.#stopReceiving();
  }

  #stopReceiving(): void {
    const { spool, patience, diskFailed } = this.#options;
    this.#phase = "storing";
    this.#cancelTimer?.();
    spool.stored().then(
      () => this.#send(),
      (error: Error) => {
        diskFailed(error);
        if (patience === undefined) this.fail("no-room");
        else this.#send();
      },
    );
  }

  #send(): void {
    if (this.#phase !== "storing") return;
    this.#phase = "sending";
    const length = this.#late.reduce((sum, part) => sum + part.length, this.#options.spool.length);
    this.isPartial = !this.#hasEnded;
    this.#exchange.beginSending(this.isPartial ? undefined : length);
    this.resume();
    this.#options.received("sending");
  }

  async #forward(): Promise<void> {
    const { spool } = this.#options;
    while (!this.#isPaused) {
      const stored = await spool.read(this.#position);
      if (this.#phase !== "sending") return;
      this.#position += stored.length;
      const piece = stored.length > 0 ? stored : (this.#late.shift() ?? NOTHING);
      const isRest = this.#position === spool.length && this.#late.length === 0;
      // The exchange may call `resume` during `forward`.
      this.#isPaused = true;
      if (this.#exchange.forward(piece, isRest && this.#hasEnded)) this.#isPaused = false;
      if (isRest) return this.#spoolSent();
    }
    this.#isReading = false;
  }

  #spoolSent(): void {
    if (this.#hasEnded || this.#phase === "over") {
      this.close();
      return;
    }
    this.#options.spool.close();
    this.#phase = "streaming";
    if (!this.#isPaused) this.#exchange.resumeClient();
  }

  #watchPace(): void {
    this.#cancelTimer = this.#options.clock.after(PACE_MS, () => {
      if (this.#pace.isMoving(PACE_MS)) this.#watchPace();
      else this.fail("too-slow");
    });
  }

  #watchStall(stallMs: number, leftMs: number): void {
    this.#cancelTimer = startPeerTimeout(this.#options.clock, stallMs, () => {
      // Without a limit on the total time, only a minimum rate keeps a client from holding its room forever.
      const isMoving = this.#pace.isMoving(Number.isFinite(leftMs) ? 0 : stallMs);
      if (leftMs > stallMs && isMoving) this.#watchStall(stallMs, leftMs - stallMs);
      else this.#stopReceiving();
    });
  }
}
