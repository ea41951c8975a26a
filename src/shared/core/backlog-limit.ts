import type { AdmissionHooks } from "./admission-queue.ts";

/** How long a port must lag before its accept queue is shortened, so that a short burst can use the whole queue. */
const INTERVAL_MS = 500;

/** The minimum connections that count as a flood, so that a process pause is not mistaken for one. */
const MIN_ACCEPTED = 32;

/** A flood has ended when the port has kept up for most of this time. */
const REVIEW_MS = 1_000;

/** How long a connection waits in the shortened queue. A refill can double the wait. */
const TARGET_WAIT_MS = 200;

/** The share of each cycle during which the queue refills. A cycle lasts for one queue length of connections. */
const REFILL_SHARE = 0.2;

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
  /** The length of the shortened queue between refills. */
  #length = 0;
  #appliedLength = Number.POSITIVE_INFINITY;
  #acceptedInCycle = 0;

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
    this.#acceptedInCycle += this.#accepted - this.#acceptedBeforeTurn;
    this.#acceptedBeforeTurn = this.#accepted;
    const nowMs = this.#loop.nowMs();
    this.#behindMs += nowMs - this.#turnAtMs;
    this.#turnAtMs = nowMs;
    const elapsedMs = nowMs - this.#sinceMs;
    if (elapsedMs >= INTERVAL_MS && this.#accepted >= MIN_ACCEPTED) {
      if (!this.#isLimited) this.#keepLimited();
      this.#length = Math.ceil((this.#accepted * TARGET_WAIT_MS) / elapsedMs);
      this.#beginInterval();
    }
    if (this.#isLimited) this.#refillInBatches();
    this.#loop.nextTurn(this.#turn);
  };

  /**
   * Doubles the limit briefly in each cycle, so that the queue less often has only one free place. While a single place
   * is free, Linux answers every connection request. All but one of those clients consider themselves connected, and
   * their kernels deliver the requests much later, even after the clients have given up. A refill helps only clients
   * whose round trip is shorter than the refill.
   */
  #refillInBatches(): void {
    if (this.#acceptedInCycle >= this.#length) this.#acceptedInCycle = 0;
    const isRefilling = this.#acceptedInCycle < REFILL_SHARE * this.#length;
    this.#apply(isRefilling ? 2 * this.#length : this.#length);
  }

  #apply(length: number): void {
    if (length !== this.#appliedLength) this.#resize(length);
    this.#appliedLength = length;
  }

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
      else this.#apply(Number.POSITIVE_INFINITY);
    });
  }

  #beginInterval(): void {
    this.#sinceMs = this.#loop.nowMs();
    this.#turnAtMs = this.#sinceMs;
    this.#accepted = 0;
    this.#acceptedBeforeTurn = 0;
  }
}
