import { Socket } from "node:net";

/** Closes a connection with a TCP reset, so that the peer sees a failure. Unix sockets have no reset. */
export function resetSocket(socket: Socket): void {
  const tcp = "encrypted" in socket ? carrierOf(socket) : socket;
  if (tcp?.remoteFamily !== undefined && !tcp.destroyed) tcp.resetAndDestroy();
  if (tcp !== socket || socket.remoteFamily === undefined) socket.destroy();
}

/** The socket under TLS, where there is one. Node's peers take an end without close_notify for an orderly one. */
function carrierOf(socket: Socket): Socket | undefined {
  return "_parent" in socket && socket._parent instanceof Socket ? socket._parent : undefined;
}
