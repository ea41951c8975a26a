import { createServer, type Server, type Socket } from "node:net";
import { createServer as createTlsServer } from "node:tls";
import type { ListenerSecurity } from "../../ports/listener-security.ts";
import { followCertificates, tlsOptions } from "./tls-options.ts";

/**
 * A server of TCP connections, with TLS if there are certificates.
 * @param protocols offered by ALPN, the preferred one first
 * @param accept gets each connection after its handshake
 */
export function socketServer(
  { certificates }: ListenerSecurity,
  protocols: readonly string[],
  accept: (socket: Socket) => void,
): Server {
  if (certificates === undefined) {
    return createServer({ noDelay: true, allowHalfOpen: true }, accept);
  }
  // Without half-open connections, because one that ends during its handshake would never close.
  const options = { noDelay: true, ALPNProtocols: [...protocols], ...tlsOptions(certificates) };
  const server = createTlsServer(options, accept);
  // Node reports failed and slow handshakes, but leaves their sockets open.
  server.on("tlsClientError", (_error, socket) => socket.destroy());
  followCertificates(server, certificates);
  return server;
}
