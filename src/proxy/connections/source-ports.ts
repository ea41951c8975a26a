import type { Socket } from "node:net";
import { errorParts } from "../../shared/network/error-text.ts";

/**
 * Chooses the local ports of connections from a source address. Node binds such a socket before it connects, and Linux then
 * withholds the port from all other programs until a minute after the close. Linux does let a socket that names the port reuse it
 * at once, so the number of ports in use follows the open connections instead of the rate of new ones.
 */
export class SourcePorts {
  /** Free ports by source address. The oldest is reused first, because its peer has had the most time to close. */
  readonly #free = new Map<string, Set<number>>();

  /** @returns 0 if the system must choose a port */
  take(address: string): number {
    const free = this.#free.get(address);
    const [port = 0] = free ?? [];
    free?.delete(port);
    return port;
  }

  /** Frees the socket's port when the socket closes. A port that failed to connect is not used again. */
  follow(address: string, socket: Socket): void {
    socket.once("connect", () => {
      const { localPort } = socket;
      if (localPort === undefined) return;
      socket.once("close", () => {
        this.#free.set(address, (this.#free.get(address) ?? new Set<number>()).add(localPort));
      });
    });
  }
}

/** Whether a connect from a reused port failed because the port is taken, or its previous connection has not ended. */
export function isPortConflict(error: unknown): boolean {
  return ["EADDRINUSE", "EADDRNOTAVAIL"].includes(errorParts(error).code);
}
