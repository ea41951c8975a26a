import type { Clock } from "../../shared/timing/clock.ts";
import { UploadRateMonitor } from "../relay/upload-rate-monitor.ts";
import type { BodySpool } from "./body-spool.ts";

/** The period over which a client must keep up the minimum upload rate. Source: nginx, `client_body_timeout`. */
const PACE_MS = 60_000;

/** How the reception of a body has ended. An `Error` is a failure of the disk. */
export type Reception =
  "complete" | "client-gone" | "invalid" | "too-large" | "no-room" | "too-slow" | Error;

/** The side of an exchange that receives its body into a `BodyBuffer`, and sends it from there. */
export interface BufferedExchange {
  /** Lets the client go on after `add` has returned `false`. */
  resumeClient(): void;
  /** The body is stored, and the request must declare this length. */
  bodyStored(length: number): void;
  /** Sends a piece, which is valid only during the call. @returns `false` to pause until `BodyBuffer.resume` */
  forward(piece: Buffer, isLast: boolean): boolean;
  /** The stored body cannot be read, so the request must be aborted. */
  bodyLost(): void;
}

export type OpenBodyBuffer = (exchange: BufferedExchange) => BodyBuffer;

export interface BodyBufferOptions {
  readonly clock: Pick<Clock, "after">;
  readonly spool: BodySpool;
  /** Called once. */
  readonly received: (reception: Reception) => void;
  readonly readFailed: (error: unknown) => void;
}

/** Takes a request body at the client's pace, and then hands it on at the instance's pace. */
export class BodyBuffer {
  readonly #exchange: BufferedExchange;
  readonly #options: BodyBufferOptions;
  readonly #pace = new UploadRateMonitor();
  #phase: "receiving" | "storing" | "sending" | "over" = "receiving";
  #cancelTimer: () => void;
  #position = 0;
  #isPaused = false;
  #isReading = false;

  constructor(exchange: BufferedExchange, options: BodyBufferOptions) {
    this.#exchange = exchange;
    this.#options = options;
    this.#cancelTimer = this.#watchPace();
  }

  get isReceiving(): boolean {
    return this.#phase === "receiving";
  }

  /** Copies a part of the body. @returns `false` if the client should pause until `resumeClient` */
  add(part: Buffer): boolean {
    const { spool } = this.#options;
    if (!this.isReceiving) return true;
    this.#pace.bytes += part.length;
    const writing = spool.add(part);
    if (writing === "no-room") this.fail(writing);
    if (!(writing instanceof Promise)) return true;
    // One read from the client can cause many writes.
    writing.then(
      () => this.isReceiving && writing === spool.stored() && this.#exchange.resumeClient(),
      (error: Error) => this.fail(error),
    );
    return false;
  }

  /** The client has sent all of the body. */
  end(): void {
    if (!this.isReceiving) return;
    this.#phase = "storing";
    this.#cancelTimer();
    this.#options.spool.stored().then(
      () => this.#send(),
      (error: Error) => this.fail(error),
    );
  }

  /** Ends the reception, unless it has ended already. */
  fail(reception: Exclude<Reception, "complete">): void {
    if (this.#phase === "sending" || this.#phase === "over") return;
    this.close();
    this.#options.received(reception);
  }

  /** The endpoint takes more of the body. */
  resume(): void {
    this.#isPaused = false;
    if (this.#isReading || this.#phase !== "sending") return;
    this.#isReading = true;
    this.#forward().catch((error: unknown) => {
      if (this.#phase === "over") return;
      this.#options.readFailed(error);
      this.#exchange.bodyLost();
    });
  }

  /** Frees the body's room. Call it at the end of the request. */
  close(): void {
    this.#phase = "over";
    this.#cancelTimer();
    this.#options.spool.close();
  }

  #send(): void {
    if (this.#phase !== "storing") return;
    this.#phase = "sending";
    this.#exchange.bodyStored(this.#options.spool.length);
    this.resume();
    this.#options.received("complete");
  }

  async #forward(): Promise<void> {
    const { spool } = this.#options;
    while (!this.#isPaused) {
      const piece = await spool.read(this.#position);
      if (this.#phase !== "sending") return;
      this.#position += piece.length;
      const isLast = this.#position === spool.length;
      // The exchange may call `resume` during `forward`.
      this.#isPaused = true;
      if (this.#exchange.forward(piece, isLast)) this.#isPaused = false;
      if (isLast) return this.close();
    }
    this.#isReading = false;
  }

  #watchPace(): () => void {
    return this.#options.clock.after(PACE_MS, () => {
      if (this.#pace.isMoving(PACE_MS)) this.#cancelTimer = this.#watchPace();
      else this.fail("too-slow");
    });
  }
}
