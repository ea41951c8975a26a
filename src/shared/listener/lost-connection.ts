import type { Socket } from "node:net";

const CHECK_INTERVAL_MS = 500;

/**
 * Whether the kernel has ended a connection, after a reset or a failed keep-alive probe. Node reports neither after the
 * peer has half-closed, and its public `remoteAddress` is cached.
 */
export function isDisconnected(
  socket: Socket & { readonly _handle?: { getpeername?(address: object): number } | null },
): boolean {
  return (socket._handle?.getpeername?.({}) ?? 0) !== 0;
}

/**
 * Fails the writes of a TLS socket whose peer has reset the connection. If the reset breaks one of TLS's own writes, such
 * as a session ticket, Node hides the error, reports an orderly end, and never completes another write.
 */
export function failWritesAfterReset(socket: Socket): void {
  socket.once("end", () => {
    if (socket.writableFinished || !isDisconnected(socket)) return;
    const timer = setInterval(() => {
      if (socket.writableLength > 0) socket.destroy(new Error("the connection was reset"));
    }, CHECK_INTERVAL_MS).unref();
    socket.once("close", () => clearInterval(timer));
  });
}
