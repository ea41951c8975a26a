import type { Server, Socket } from "node:net";
import { createServer } from "node:tls";
import { awaitProxyHeader } from "../../../../proxy/tcp/await-proxy-header.ts";
import type { ProxyHeader } from "../../../../proxy/tcp/proxy-protocol.ts";
import { withoutIpv4Mapping } from "../../../../shared/core/ip-address.ts";
import type { AdmissionQueues } from "../../../../shared/listener/admission.ts";
import type { Acceptor } from "../../../../shared/listener/listen.ts";
import {
  HANDSHAKE_TIMEOUT_MS,
  SERVER_TLS_GROUPS,
} from "../../../../shared/listener/tls-options.ts";
import { awaitServerName } from "../tls/client-hello.ts";
import type { ParsedCertificate } from "../tls/named-certificates.ts";

export interface AcceptorOptions {
  readonly admission: AdmissionQueues;
  /** Whether the address belongs to a load balancer, whose connections begin with a PROXY header. */
  readonly isBalancer: (address: string) => boolean;
  readonly refused: (why: string) => void;
  /** Selects the certificates for an SNI name. Omitted for a plaintext port. */
  readonly certificatesFor?: ((name: string) => readonly ParsedCertificate[]) | undefined;
}

/** Creates the acceptor that handles a public port's PROXY header and TLS handshake, before HTTP. */
export function publicAcceptor({
  admission,
  isBalancer,
  refused,
  certificatesFor,
}: AcceptorOptions): Acceptor {
  return (accept) => {
    // Client addresses from PROXY headers, keyed by connection because a TLS socket hides its underlying socket.
    const clients = new Map<string, { readonly address: string | undefined }>();
    const accepted = (socket: Socket): void => {
      const announced = clients.size === 0 ? undefined : clients.get(connectionOf(socket))?.address;
      // Overrides `remoteAddress`, because forwarding headers, rules, limits and logs all read the client's address
      // there.
      const value = announced ?? withoutIpv4Mapping(socket.remoteAddress ?? "");
      if (value !== socket.remoteAddress) Object.defineProperty(socket, "remoteAddress", { value });
      accept(socket);
    };
    const enter = certificatesFor ? handshakes(admission, certificatesFor, accepted) : accepted;
    const proxied = (socket: Socket, header: ProxyHeader): void => {
      const [connection, client] = [
        connectionOf(socket),
        { address: header.addresses?.source.address },
      ];
      clients.set(connection, client);
      socket.once("close", () => clients.get(connection) === client && clients.delete(connection));
      enter(socket);
      if (socket.listenerCount("data") > 0) socket.resume();
    };
    const refuse = (socket: Socket, why: string): void => {
      // Connections that sent no data are not reported, because they may be a load balancer's health checks.
      if (socket.bytesRead > 0) refused(why);
      socket.destroy();
    };
    return (socket) => {
      if (!isBalancer(socket.remoteAddress ?? "")) return enter(socket);
      awaitProxyHeader(socket, (header) =>
        typeof header === "string" ? refuse(socket, header) : proxied(socket, header),
      );
    };
  };
}

function connectionOf({ remoteAddress, remotePort, localAddress }: Socket): string {
  return `${remoteAddress} ${remotePort} ${localAddress}`;
}

/**
 * Performs TLS handshakes with one TLS server per set of certificates. Node's `SNICallback` is not used: it accepts
 * only one certificate of a pair.
 */
function handshakes(
  admission: AdmissionQueues,
  certificatesFor: NonNullable<AcceptorOptions["certificatesFor"]>,
  accept: (socket: Socket) => void,
): (socket: Socket) => void {
  const root: Choice = { with: new WeakMap() };
  const serverFor = (chosen: readonly ParsedCertificate[]): Server => {
    const choice = chosen.reduce(
      (before, one) => before.with.getOrInsertComputed(one, () => ({ with: new WeakMap() })),
      root,
    );
    choice.server ??= newServer(chosen, accept);
    return choice.server;
  };
  return (socket) =>
    awaitServerName(socket, HANDSHAKE_TIMEOUT_MS, (name) =>
      admission.admitHandshake(socket, () =>
        serverFor(certificatesFor(name)).emit("connection", socket),
      ),
    );
}

/**
 * A cache of TLS servers by certificates. It is a tree of weak maps, so that a server can be garbage-collected with any
 * of its certificates.
 */
interface Choice {
  server?: Server;
  readonly with: WeakMap<ParsedCertificate, Choice>;
}

function newServer(chosen: readonly ParsedCertificate[], accept: (socket: Socket) => void): Server {
  const options = {
    cert: chosen.map(({ cert }) => cert),
    key: chosen.map(({ key }) => key),
    ecdhCurve: SERVER_TLS_GROUPS,
    ALPNProtocols: ["h2", "http/1.1"],
    handshakeTimeout: HANDSHAKE_TIMEOUT_MS,
  };
  // Node reports failed and slow handshakes, but leaves their sockets open.
  return createServer(options, accept).on("tlsClientError", (_error, socket) => socket.destroy());
}
