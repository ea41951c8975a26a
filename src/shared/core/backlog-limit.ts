import type { AdmissionLoop } from "./admission-queue.ts";

/** A burst that is accepted within this time may use the whole backlog. */
const INTERVAL_MS = 500;

/** A pause of the process between a few connections is not a flood. */
const MIN_ACCEPTED = 32;

/** A flood has ended when the port has kept up for most of this time. */
const REVIEW_MS = 1_000;

/** How long a connection waits in the shortened queue. */
const TARGET_WAIT_MS = 200;

interface BacklogLoop extends AdmissionLoop {
  readonly after: (delayMs: number, task: () => void) => void;
}

/**
 * Shortens the kernel's accept queue while a port cannot keep up. That queue is first in, first out, so under lasting
 * overload it would deliver only connections whose clients have given up. A full queue makes the kernel ignore new
 * connection requests, which costs this process nothing. Clients repeat their requests after a second.
 */
export class BacklogLimit {
  readonly #loop: BacklogLoop;
  readonly #socketCount: number;
  readonly #resize: (length: number) => void;
  /** The start of the current interval. It is `undefined` while the port keeps up. */
  #sinceMs: number | undefined;
  #accepted = 0;
  #acceptedBeforeTurn = 0;
  #isLimited = false;
  #turnAtMs = 0;
  /** The total time since the last review during which connections arrived faster than they were accepted. */
  #behindMs = 0;

  /** @param resize sets the length of the queue. `Infinity` restores its full length. */
  constructor(loop: BacklogLoop, socketCount: number, resize: (length: number) => void) {
    this.#loop = loop;
    this.#socketCount = socketCount;
    this.#resize = resize;
  }

  accepted(): void {
    if (this.#sinceMs === undefined) {
      this.#beginInterval();
      this.#loop.nextTurn(this.#turn);
    }
    this.#accepted++;
  }

  readonly #turn = (): void => {
    // Each socket yields one connection per turn. If half of them had none, the port keeps up.
    const keepsUp = 2 * (this.#accepted - this.#acceptedBeforeTurn) <= this.#socketCount;
    if (this.#sinceMs === undefined || keepsUp) {
      this.#sinceMs = undefined;
      return;
    }
    this.#acceptedBeforeTurn = this.#accepted;
    const nowMs = this.#loop.nowMs();
    this.#behindMs += nowMs - this.#turnAtMs;
    this.#turnAtMs = nowMs;
    const elapsedMs = nowMs - this.#sinceMs;
    if (elapsedMs >= INTERVAL_MS && this.#accepted >= MIN_ACCEPTED) {
      if (!this.#isLimited) this.#keepLimited();
      this.#resize(Math.ceil((this.#accepted * TARGET_WAIT_MS) / elapsedMs));
      this.#beginInterval();
    }
    this.#loop.nextTurn(this.#turn);
  };

  /**
   * Keeps the short backlog until a review finds that the flood has ended. Restoring the backlog whenever it runs empty
   * would admit seconds of retransmitted connection requests.
   */
  #keepLimited(): void {
    this.#isLimited = true;
    this.#behindMs = 0;
    this.#loop.overloaded?.();
    this.#loop.after(REVIEW_MS, () => {
      this.#isLimited = this.#behindMs >= REVIEW_MS / 3;
      if (this.#isLimited) this.#keepLimited();
      else this.#resize(Number.POSITIVE_INFINITY);
    });
  }

  #beginInterval(): void {
    this.#sinceMs = this.#loop.nowMs();
    this.#turnAtMs = this.#sinceMs;
    this.#accepted = 0;
    this.#acceptedBeforeTurn = 0;
  }
}
