import { Socket } from "node:net";

let hasWarned = false;

/** Closes a connection with a TCP reset, so that the peer sees a failure. Unix sockets have no reset. */
export function resetSocket(socket: Socket): void {
  const tcp = "encrypted" in socket ? carrierOf(socket) : socket;
  if (tcp?.remoteFamily !== undefined && !tcp.destroyed) tcp.resetAndDestroy();
  if (tcp !== socket || socket.remoteFamily === undefined) socket.destroy();
}

/** The socket under TLS, where there is one. Node's peers take an end without close_notify for an orderly one. */
function carrierOf(socket: Socket): Socket | undefined {
  if ("_parent" in socket) return socket._parent instanceof Socket ? socket._parent : undefined;
  if (!hasWarned)
    process.emitWarning(`Node ${process.version} does not let Weir reset a TLS connection`);
  hasWarned = true;
  return undefined;
}
