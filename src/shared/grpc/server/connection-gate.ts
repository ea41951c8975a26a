import type { Socket } from "node:net";
import {
  type AdmissionHooks,
  type AdmissionPolicy,
  AdmissionQueue,
} from "../../core/admission-queue.ts";
import { admitConnection } from "../../listener/admission.ts";
import { BrokenSocketCleaner } from "./broken-connections.ts";
import type { PendingHandshakes } from "./pending-handshakes.ts";

/**
 * The limit on connections admitted per event loop turn (15 ms of work). While thousands of clients reconnect, a turn
 * takes 100 ms, so a lower limit would make many clients time out.
 */
export const MAX_ADMITTED_PER_TURN = 64;

/** The connections admitted per pause while handshakes are at their limit, so that silent clients cannot block others. */
export const ADMITTED_PER_PAUSE = 2;

/** The longest queue wait. Clients time out after 5 s, so an older connection is not worth admitting. */
export const MAX_QUEUE_WAIT_MS = 4_000;

/** The limit on queued connections. Each may buffer 64 KiB: 512 MiB at worst, and 40 MB in a reconnect storm. */
export const MAX_QUEUED_CONNECTIONS = 8_192;

export interface ConnectionGateOptions
  extends Pick<AdmissionHooks, "nowMs" | "nextTurn" | "overloaded" | "yieldsTo"> {
  readonly open: (socket: Socket) => void;
  /** While the pending handshakes are at their limit, few connections are admitted. */
  readonly handshakes: PendingHandshakes;
  /** Runs the task some milliseconds later. */
  readonly later: (task: () => void) => void;
}

const POLICY: AdmissionPolicy = {
  perTurn: MAX_ADMITTED_PER_TURN,
  newestFirstAfterMs: 0,
  oldestEvery: Number.POSITIVE_INFINITY,
  maxWaitMs: MAX_QUEUE_WAIT_MS,
  maxWaiting: MAX_QUEUED_CONNECTIONS,
};

/**
 * Admits new connections a few at a time. When a replica dies, all its clients connect to the other replicas at once.
 * If admitted together, they would block the event loop, time out and reconnect, again and again. The newest connection
 * is admitted first, because its client has the most time left. A connection that has waited too long is reset, which
 * is cheap and makes its client back off and try another replica. Broken connections are cleaned up before new ones are
 * admitted.
 */
export class ConnectionGate {
  readonly #options: ConnectionGateOptions;
  readonly #queue: AdmissionQueue;
  readonly #broken = new BrokenSocketCleaner(() => this.#queue.awaitTurn());
  #spareCount = 0;
  #isClosed = false;

  constructor(options: ConnectionGateOptions) {
    this.#options = options;
    this.#queue = new AdmissionQueue(POLICY, {
      nowMs: options.nowMs,
      overloaded: options.overloaded,
      nextTurn: (turn) => this.#schedule(turn),
      yieldsTo: options.yieldsTo,
      hasRoom: () => this.#broken.isEmpty && (this.#spareCount > 0 || !options.handshakes.isFull),
    });
  }

  get waitingCount(): number {
    return this.#queue.stats.waiting;
  }

  admit(socket: Socket): void {
    if (this.#isClosed) socket.destroy();
    else admitConnection(this.#queue, socket, () => this.#open(socket));
  }

  /** Closes waiting connections and refuses new ones. */
  close(): void {
    this.#isClosed = true;
    this.#queue.rejectAll();
  }

  #schedule(turn: () => void): void {
    const { handshakes, later, nextTurn } = this.#options;
    // Pauses while pending handshakes are at their limit, because polling each turn would take CPU time from them.
    const isIdle = this.#broken.isEmpty && handshakes.isFull;
    (isIdle ? later : nextTurn)(() => {
      this.#broken.cleanUpSome();
      this.#spareCount = isIdle ? ADMITTED_PER_PAUSE : 0;
      turn();
      if (!this.#broken.isEmpty) this.#queue.awaitTurn();
    });
  }

  #open(socket: Socket): void {
    this.#spareCount--;
    this.#broken.watch(socket);
    this.#options.handshakes.started(socket);
    this.#options.open(socket);
  }
}
