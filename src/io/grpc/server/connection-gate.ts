import type { Socket } from "node:net";
import { BrokenConnections } from "./broken-connections.ts";
import type { PendingHandshakes } from "./pending-handshakes.ts";

/**
 * Connections that are admitted in one turn of the event loop; they take 15 ms of it. While thousands of
 * clients reconnect, a turn takes 100 ms, and with a lower limit many clients would give up waiting.
 */
export const MAX_OPENED_A_TURN = 64;

/** Clients give up after 5 s without an answer, so a connection that waited this long is not worth admitting. */
export const PATIENCE_MS = 4_000;

/** Each may hold 64 KiB of received data: 512 MiB at worst, and 40 MB in a reconnect storm. */
export const MAX_WAITING = 8_192;

export interface ConnectionGateOptions {
  /** Hands an admitted connection to the server. */
  readonly open: (socket: Socket) => void;
  /** No connection is admitted while these are full. */
  readonly handshakes: PendingHandshakes;
  readonly nowMs: () => number;
  /** Runs the task in the next turn of the event loop, after what has arrived meanwhile. */
  readonly nextTurn: (task: () => void) => void;
  /** Runs the task some milliseconds later. */
  readonly later: (task: () => void) => void;
}

interface Waiting {
  readonly socket: Socket;
  readonly sinceMs: number;
}

/**
 * Admits new connections a few at a time. When a replica dies, all of its clients connect to the others at
 * once. Admitted together, they would block the event loop until they time out, reconnect and time out
 * again. The newest connection goes first, because its client will wait the longest. A connection that
 * waited too long is reset, which is cheap and makes its client back off and try another replica. Broken
 * connections are cleaned up before new ones are admitted.
 */
export class ConnectionGate {
  readonly #options: ConnectionGateOptions;
  readonly #broken = new BrokenConnections(() => this.#awaitTurn());
  /** Oldest first. */
  #waiting: Waiting[] = [];
  #openedThisTurn = 0;
  #isTurnAwaited = false;
  #isClosed = false;

  constructor(options: ConnectionGateOptions) {
    this.#options = options;
  }

  get waitingCount(): number {
    return this.#waiting.length;
  }

  admit(socket: Socket): void {
    if (this.#isClosed) {
      socket.destroy();
      return;
    }
    this.#awaitTurn();
    if (this.#waiting.length === 0 && this.#mayOpen()) {
      this.#open(socket);
      return;
    }
    // A connection that breaks while it waits must not end the process.
    socket.on("error", ignore);
    this.#waiting.push({ socket, sinceMs: this.#options.nowMs() });
    if (this.#waiting.length > MAX_WAITING) this.#waiting.shift()?.socket.resetAndDestroy();
  }

  /** Closes waiting connections and refuses new ones. */
  close(): void {
    this.#isClosed = true;
    for (const { socket } of this.#waiting) socket.destroy();
    this.#waiting = [];
  }

  #awaitTurn(): void {
    if (this.#isTurnAwaited) return;
    this.#isTurnAwaited = true;
    const { handshakes, later, nextTurn } = this.#options;
    // Idle turns would take time from the pending handshakes.
    const isIdle = this.#broken.isEmpty && handshakes.isFull;
    (isIdle ? later : nextTurn)(() => this.#turn());
  }

  #turn(): void {
    this.#isTurnAwaited = false;
    this.#openedThisTurn = 0;
    this.#cutOff();
    this.#broken.cleanUpSome();
    while (this.#mayOpen()) {
      const last = this.#waiting.pop();
      if (last === undefined) break;
      if (!last.socket.destroyed) this.#open(last.socket);
    }
    if (this.#waiting.length > 0 || !this.#broken.isEmpty) this.#awaitTurn();
  }

  #mayOpen(): boolean {
    const { handshakes } = this.#options;
    return this.#openedThisTurn < MAX_OPENED_A_TURN && this.#broken.isEmpty && !handshakes.isFull;
  }

  #cutOff(): void {
    const nowMs = this.#options.nowMs();
    const isPatient = ({ sinceMs }: Waiting) => nowMs - sinceMs < PATIENCE_MS;
    const kept = this.#waiting.findIndex(isPatient);
    const gone = this.#waiting.splice(0, kept === -1 ? this.#waiting.length : kept);
    for (const { socket } of gone) socket.resetAndDestroy();
  }

  #open(socket: Socket): void {
    this.#openedThisTurn++;
    this.#broken.watch(socket);
    this.#options.handshakes.started(socket);
    this.#options.open(socket);
  }
}

function ignore(): void {}
