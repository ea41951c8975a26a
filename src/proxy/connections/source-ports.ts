import type { Socket } from "node:net";
import { errorCodeAndMessage } from "../../shared/network/error-text.ts";

/**
 * Chooses local ports for connections with a source address. Node binds such a socket before connecting, so Linux
 * withholds the port from all other programs until a minute after the close. A socket that binds the port explicitly
 * can reuse it at once. Port usage then depends on the number of open connections, not on the rate of new connections.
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

  /** Makes the socket's local port reusable once the socket closes, unless the connection attempt failed. */
  follow(address: string, socket: Socket): void {
    socket.once("connect", () => {
      const { localPort } = socket;
      if (localPort === undefined) return;
      socket.once("close", () => {
        this.#free.getOrInsertComputed(address, () => new Set<number>()).add(localPort);
      });
    });
  }
}

/** Whether a connect from a reused port failed because the port is taken, or its previous connection has not ended. */
export function isPortConflict(error: unknown): boolean {
  return ["EADDRINUSE", "EADDRNOTAVAIL"].includes(errorCodeAndMessage(error).code);
}
