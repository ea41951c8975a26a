import type { X509Certificate } from "node:crypto";
import type { Server, TLSSocket } from "node:tls";

const leaves = new WeakMap<TLSSocket, X509Certificate | undefined>();

/**
 * Saves each client's certificate chain before Node's server reads it, because Node returns the chain only once.
 * `keylog` is the only earlier event that exposes the socket in every handshake; the key material is ignored.
 */
export function keepClientChains(server: Server): void {
  server.on("keylog", (_line, socket) => {
    if (leaves.has(socket)) return;
    leaves.set(socket, undefined);
    socket.prependOnceListener("secure", () => leaves.set(socket, socket.getPeerX509Certificate()));
  });
}

/** Returns a client's certificate, with its chain as `issuerCertificate`. Works only once per connection. */
export function takeClientChain(socket: TLSSocket): X509Certificate | undefined {
  const leaf = leaves.get(socket);
  leaves.delete(socket);
  return leaf;
}
