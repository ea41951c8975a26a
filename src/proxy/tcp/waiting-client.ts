import type { Socket } from "node:net";
import { isDisconnected } from "../../shared/listener/lost-connection.ts";
import { halfCloseClock, MAX_HALF_CLOSE_MS } from "../relay/half-close.ts";
import { hasTunnelStatus } from "./tunnel-status.ts";

/** Most connections are relayed sooner, and their first bytes need not be copied into the socket's buffer. */
const WATCH_AFTER_MS = 100;

/**
 * Notices that a TCP client leaves while it waits for an endpoint. A client that sends data and then closes in order has
 * not left, because it may be a one-way sender.
 */
export class WaitingClient {
  readonly #socket: Socket;
  readonly #timer: NodeJS.Timeout;
  readonly #arrivalMark = halfCloseClock.mark();
  #isWatched = false;

  /** @param hasSent whether bytes were already consumed from the paused socket */
  constructor(socket: Socket, hasSent: boolean) {
    this.#socket = socket;
    // A paused socket emits `end` only if it has no unread bytes.
    if (!hasSent) socket.on("end", this.#ended);
    this.#timer = setTimeout(() => {
      this.#isWatched = true;
      // A socket that was accepted in the paused state reports nothing until its first read.
      socket.read(0);
    }, WATCH_AFTER_MS).unref();
  }

  get hasLeft(): boolean {
    return this.#socket.destroyed || (this.#isWatched && isDisconnected(this.#socket));
  }

  stop(): void {
    this.#isWatched = false;
    clearTimeout(this.#timer);
    this.#socket.off("end", this.#ended);
  }

  readonly #ended = (): void => {
    const isLate = halfCloseClock.msSince(this.#arrivalMark) > MAX_HALF_CLOSE_MS;
    // A calling agent forwards no half-close before it has received the tunnel's status.
    if (isLate || hasTunnelStatus(this.#socket)) this.#socket.destroy();
  };
}
