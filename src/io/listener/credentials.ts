import type { Socket } from "node:net";
import { type PeerCertificate, TLSSocket } from "node:tls";
import { CONTROL_PLANE_NAME } from "../../core/identity/trust.ts";
import { isThisMachine } from "../../core/model/loopback.ts";
import type { ListenerSecurity } from "../../ports/listener-security.ts";
import type { Member, MeshCallers } from "../../ports/mesh-callers.ts";

const BEARER = /^Bearer +([^ ]+)$/i;
const BASIC = /^Basic +([A-Za-z0-9+/]+=*)$/i;

/** For `WWW-Authenticate`. Source: RFC 6750, 3. */
export const BEARER_CHALLENGE = 'Bearer realm="weir"';

/** For `Proxy-Authenticate`. Clients send the user and password of `http_proxy` as Basic. */
export const PROXY_CHALLENGE = 'Bearer realm="weir", Basic realm="weir"';

/** The other end of a connection. */
export interface Peer {
  /** `address:port`. */
  readonly address: string;
  /** From its verified certificate; `undefined` without one. */
  readonly certificateName: string | undefined;
  /** On the ports of an initialised cluster: the member whose certificate it showed, or why it is refused. */
  readonly member?: Member | string | undefined;
  /** On those ports: whether it is on this machine, and whether it is not and speaks plaintext. */
  readonly isLocal?: boolean;
  readonly isExposed?: boolean;
}

/** Ask once for each connection: reading a certificate is slow. */
export function peerOf(socket: Socket | TLSSocket, security: ListenerSecurity = {}): Peer {
  if (security.mesh !== undefined) return meshPeerOf(socket, security.mesh, security);
  const certificate =
    "authorized" in socket && socket.authorized ? socket.getPeerCertificate() : undefined;
  return {
    address: `${socket.remoteAddress}:${socket.remotePort}`,
    certificateName: nameIn(certificate),
  };
}

function meshPeerOf(socket: Socket, mesh: MeshCallers, { certificates }: ListenerSecurity): Peer {
  const address = `${socket.remoteAddress}:${socket.remotePort}`;
  const isLocal = isThisMachine(socket.remoteAddress ?? "");
  const unnamed = { address, isLocal, certificateName: undefined };
  if (!(socket instanceof TLSSocket)) return { ...unnamed, isExposed: !isLocal };
  const leaf = socket.getPeerCertificate();
  if (leaf.raw === undefined) return unnamed;
  // `authorized` is by the CAs of the certificate that the port showed.
  const isMesh = certificates === undefined || socket.servername === CONTROL_PLANE_NAME;
  const isOwnCa = !isMesh && certificates.current().clientCa !== undefined;
  if (isOwnCa && socket.authorized) return { ...unnamed, certificateName: nameIn(leaf) };
  return { ...unnamed, member: mesh.ofCertificate(leaf.raw, isMesh && socket.authorized) };
}

export const JOIN =
  "get an identity with a token of `weir token create`: `weir join TOKEN`, or `weir agent --join TOKEN`";

/** Its first URI, then DNS name, then common name. Source: SPIFFE names workloads by URI. */
export function nameIn(certificate: PeerCertificate | undefined): string | undefined {
  const alternatives = certificate?.subjectaltname ?? "";
  // Node quotes names that contain the separator; only a forged certificate has one.
  const names = alternatives.includes('"') ? [] : alternatives.split(", ");
  for (const kind of ["URI:", "DNS:"]) {
    const name = names.find((text) => text.startsWith(kind));
    if (name !== undefined) return name.slice(kind.length);
  }
  const commonName: string | string[] | undefined = certificate?.subject?.CN;
  return Array.isArray(commonName) ? commonName[0] : commonName;
}

export function bearerToken(header = ""): string | undefined {
  return BEARER.exec(header)?.[1];
}

/** Also the password of Basic, which clients send for `http://weir:TOKEN@HOST`. */
export function bearerOrBasicToken(header: string): string | undefined {
  const basic = BASIC.exec(header)?.[1];
  if (basic === undefined) return bearerToken(header);
  const pair = Buffer.from(basic, "base64").toString("utf8");
  return pair.slice(pair.indexOf(":") + 1);
}
