import { Socket } from "node:net";
import type { BatchedSocket } from "./deferred-bytes.ts";

let hasWarned = false;

/**
 * Closes a connection with a TCP reset, so that the peer sees a failure. Unix sockets have no reset. Never call it from
 * the callback of the socket's own TLS handshake: Node then crashes inside OpenSSL.
 */
export function resetSocket(socket: BatchedSocket): void {
  socket.deferredWrites?.flush();
  const tcp = "encrypted" in socket ? carrierOf(socket) : socket;
  if (tcp?.remoteFamily !== undefined && !tcp.destroyed) tcp.resetAndDestroy();
  if (tcp !== socket || socket.remoteFamily === undefined) socket.destroy();
}

/** Returns the TCP socket under TLS, if any. A reset needs it, because Node peers treat a plain close as orderly. */
function carrierOf(socket: Socket): Socket | undefined {
  if ("_parent" in socket) return socket._parent instanceof Socket ? socket._parent : undefined;
  if (!hasWarned)
    process.emitWarning(`Node ${process.version} does not let Weir reset a TLS connection`);
  hasWarned = true;
  return undefined;
}
