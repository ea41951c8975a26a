import type { Socket } from "node:net";

/** The limit on broken connections cleaned up per event loop turn. Each takes 0.15 ms, including its streams. */
export const MAX_CLEANUPS_PER_TURN = 32;

/**
 * Cleans up broken connections a few at a time. When a network fails, thousands of connections break at once, and
 * ending all their HTTP/2 sessions would block the event loop. Until its cleanup, a broken connection looks open and
 * silent.
 * TLS connections are still cleaned up at once, because Node destroys the TLS socket, not the accepted socket.
 */
export class BrokenSocketCleaner {
  readonly #noticed: () => void;
  readonly #cleanUps: (() => void)[] = [];

  /** @param noticed called for each broken connection; must schedule `cleanUpSome` for the next turn. */
  constructor(noticed: () => void) {
    this.#noticed = noticed;
  }

  get isEmpty(): boolean {
    return this.#cleanUps.length === 0;
  }

  /** Makes a socket postpone its cleanup if the peer resets the connection. Other `destroy` calls act at once. */
  watch(socket: Socket): void {
    const destroy = socket.destroy;
    socket.destroy = (error?: NodeJS.ErrnoException) => {
      // Node reports a peer's reset as a failed read.
      if (error?.syscall !== "read") return destroy.call(socket, error);
      this.#cleanUps.push(() => destroy.call(socket, error));
      this.#noticed();
      return socket;
    };
  }

  cleanUpSome(): void {
    for (const cleanUp of this.#cleanUps.splice(0, MAX_CLEANUPS_PER_TURN)) cleanUp();
  }
}
