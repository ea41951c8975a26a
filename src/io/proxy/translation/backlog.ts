import { HeldBytes } from "../http2/held-bytes.ts";
import type { WindowBudget } from "../http2/window-budget.ts";

/** The HTTP/1.1 side of a translated message. */
export interface BodySink {
  /** @param part is borrowed: copy what you keep. @returns `false` to get no more until `resume`. */
  write(part: Buffer): boolean;
  /** The sink has accepted this many bytes and can take more, so their stream may send as many. */
  credit(byteCount: number): void;
}

/**
 * A stream's data on its way to an HTTP/1.1 peer. Data that the stream's window allows cannot be refused, so it waits
 * here, where it is counted, instead of in the buffer of a socket.
 */
export class Backlog {
  readonly #held: HeldBytes;
  readonly #sink: BodySink;
  #isPaused = false;
  /** Size of the part after which the sink paused. */
  #uncredited = 0;
  #finish: (() => void) | undefined;

  constructor(budget: WindowBudget, sink: BodySink) {
    this.#held = new HeldBytes(budget);
    this.#sink = sink;
  }

  get isEmpty(): boolean {
    return this.#held.length === 0;
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  /** @param bytes are borrowed. */
  add(bytes: Buffer, from: number, to: number): void {
    if (from === to) return;
    if (this.#isPaused) this.#held.add(bytes, from, to);
    else this.#write(bytes.subarray(from, to));
  }

  /** @param finish runs after all data is written. */
  end(finish: () => void): void {
    if (this.isEmpty) finish();
    else this.#finish = finish;
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.#sink.credit(this.#uncredited);
    while (!this.#isPaused && !this.isEmpty) this.#write(this.#held.take());
    const finish = this.#finish;
    if (finish === undefined || !this.isEmpty) return;
    this.#finish = undefined;
    finish();
  }

  clear(): void {
    this.#held.clear();
    this.#finish = undefined;
  }

  #write(part: Buffer): void {
    if (this.#sink.write(part)) this.#sink.credit(part.length);
    else {
      this.#isPaused = true;
      this.#uncredited = part.length;
    }
  }
}
