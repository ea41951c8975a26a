import type { X509Certificate } from "node:crypto";
import type { Server, TLSSocket } from "node:tls";

const leaves = new WeakMap<TLSSocket, X509Certificate | undefined>();

/**
 * Node hands out a client's chain only once, and its server asks first. Of the events that show a socket before
 * that, only `keylog` comes in every handshake; its line is not read.
 */
export function keepClientChains(server: Server): void {
  server.on("keylog", (_line, socket) => {
    if (leaves.has(socket)) return;
    leaves.set(socket, undefined);
    socket.prependOnceListener("secure", () => leaves.set(socket, socket.getPeerX509Certificate()));
  });
}

/** The certificate of a client, with the rest of its chain as `issuerCertificate`. Ask once for each connection. */
export function takeClientChain(socket: TLSSocket): X509Certificate | undefined {
  const leaf = leaves.get(socket);
  leaves.delete(socket);
  return leaf;
}
