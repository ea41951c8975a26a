import type { Socket } from "node:net";
import {
  type AdmissionLoop,
  type AdmissionPolicy,
  AdmissionQueue,
} from "../../../core/resilience/admission-queue.ts";
import { admitConnection } from "../../listener/admission.ts";
import { BrokenConnections } from "./broken-connections.ts";
import type { PendingHandshakes } from "./pending-handshakes.ts";

/**
 * Connections that are admitted in one turn of the event loop; they take 15 ms of it. While thousands of
 * clients reconnect, a turn takes 100 ms, and with a lower limit many clients would give up waiting.
 */
export const MAX_OPENED_A_TURN = 64;

/** Admitted even while too many handshakes are pending, so that silent clients cannot keep other clients out. */
export const OPENED_AFTER_A_PAUSE = 2;

/** Clients give up after 5 s without an answer, so a connection that waited this long is not worth admitting. */
export const PATIENCE_MS = 4_000;

/** Each may hold 64 KiB of received data: 512 MiB at worst, and 40 MB in a reconnect storm. */
export const MAX_WAITING = 8_192;

export interface ConnectionGateOptions
  extends Pick<AdmissionLoop, "nowMs" | "nextTurn" | "overloaded" | "yieldsTo"> {
  /** Hands an admitted connection to the server. */
  readonly open: (socket: Socket) => void;
  /** Few connections are admitted while these are full. */
  readonly handshakes: PendingHandshakes;
  /** Runs the task some milliseconds later. */
  readonly later: (task: () => void) => void;
}

const POLICY: AdmissionPolicy = {
  perTurn: MAX_OPENED_A_TURN,
  newestFirstAfterMs: 0,
  oldestEvery: Number.POSITIVE_INFINITY,
  maxWaitMs: PATIENCE_MS,
  maxWaiting: MAX_WAITING,
};

/**
 * Admits new connections a few at a time. When a replica dies, all of its clients connect to the others at
 * once. Admitted together, they would block the event loop until they time out, reconnect and time out
 * again. The newest connection goes first, because its client will wait the longest. A connection that
 * waited too long is reset, which is cheap and makes its client back off and try another replica. Broken
 * connections are cleaned up before new ones are admitted.
 */
export class ConnectionGate {
  readonly #options: ConnectionGateOptions;
  readonly #queue: AdmissionQueue;
  readonly #broken = new BrokenConnections(() => this.#queue.awaitTurn());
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
    // Idle turns would take time from the pending handshakes.
    const isIdle = this.#broken.isEmpty && handshakes.isFull;
    (isIdle ? later : nextTurn)(() => {
      this.#broken.cleanUpSome();
      this.#spareCount = isIdle ? OPENED_AFTER_A_PAUSE : 0;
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
