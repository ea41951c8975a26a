import type { AdmissionHooks } from "./admission-queue.ts";

/** How long a port must lag before its accept queue is shortened, so that a short burst can use the whole queue. */
const INTERVAL_MS = 500;

/** The minimum connections that count as a flood, so that a process pause is not mistaken for one. */
const MIN_ACCEPTED = 32;

/** A flood has ended when the port has kept up for most of this time. */
const REVIEW_MS = 1_000;

/** How long a connection waits in the shortened queue. */
const TARGET_WAIT_MS = 200;

interface BacklogLoop extends AdmissionHooks {
  readonly after: (delayMs: number, task: () => void) => void;
}

/**
 * Shortens the kernel's accept queue while a port cannot keep up. That queue is first in, first out, so under lasting
 * overload it would deliver only connections whose clients have given up. A full queue makes the kernel ignore new
 * connection requests, which costs this process nothing. Clients repeat their requests after a second.
 */
export class AcceptQueueLimiter {
  readonly #loop: BacklogLoop;
  readonly #socketCount: number;
  readonly #resize: (length: number) => void;
  /** The start of the current interval. It is `undefined` while the port keeps up. */
  #sinceMs: number | undefined;
  #accepted = 0;
  #acceptedBeforeTurn = 0;
  #isLimited = false;
  #turnAtMs = 0;
  /** The total time since the last periodic check during which connections arrived faster than they were accepted. */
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
    // A socket accepts at most one connection per turn. The port keeps up if at least half of its sockets were idle.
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
   * Keeps the accept queue short until a periodic check finds that the flood has ended. Restoring the full length as
   * soon as the queue is empty would let in seconds of retransmitted connection requests.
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
