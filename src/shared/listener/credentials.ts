import type { Socket } from "node:net";
import { type PeerCertificate, TLSSocket } from "node:tls";
import { isThisMachine } from "../core/loopback.ts";
import { CONTROL_PLANE_NAME } from "../core/trust.ts";
import type { ListenerSecurity } from "./listener-security.ts";
import type { MeshCallerVerifier, MeshMember } from "./mesh-callers.ts";

const BEARER = /^Bearer +([^ ]+)$/i;
const BASIC = /^Basic +([A-Za-z0-9+/]+=*)$/i;

/** For `WWW-Authenticate`. Source: RFC 6750, 3. */
export const BEARER_CHALLENGE = 'Bearer realm="weir"';

/** For `Proxy-Authenticate`. Clients send the user and password of `http_proxy` as Basic. */
export const PROXY_CHALLENGE = 'Bearer realm="weir", Basic realm="weir"';

export interface ConnectionPeer {
  /** The peer's `address:port`. */
  readonly address: string;
  /** The name in the peer's verified certificate; `undefined` without such a certificate. */
  readonly certificateName: string | undefined;
  /** In an initialised cluster: the member whose certificate the peer presented, or the reason for rejecting it. */
  readonly member?: MeshMember | string | undefined;
  /** Set only in an initialised cluster. `isLocal`: the peer is on this machine. `isExposed`: it is remote without TLS. */
  readonly isLocal?: boolean;
  readonly isExposed?: boolean;
}

/** Call once per connection, because reading a certificate is slow. */
export function identifyPeer(
  socket: Socket | TLSSocket,
  security: ListenerSecurity = {},
): ConnectionPeer {
  if (security.mesh !== undefined) return meshPeerOf(socket, security.mesh, security);
  const certificate =
    "authorized" in socket && socket.authorized ? socket.getPeerCertificate() : undefined;
  return {
    address: `${socket.remoteAddress}:${socket.remotePort}`,
    certificateName: nameInCertificate(certificate),
  };
}

function meshPeerOf(
  socket: Socket,
  mesh: MeshCallerVerifier,
  { certificates }: ListenerSecurity,
): ConnectionPeer {
  const address = `${socket.remoteAddress}:${socket.remotePort}`;
  const isLocal = isThisMachine(socket.remoteAddress ?? "");
  const unnamed = { address, isLocal, certificateName: undefined };
  if (!(socket instanceof TLSSocket)) return { ...unnamed, isExposed: !isLocal };
  const leaf = socket.getPeerCertificate();
  if (leaf.raw === undefined) return unnamed;
  // `socket.authorized` depends on which server certificate was used, because each certificate has its own client CAs.
  const isMesh = certificates === undefined || socket.servername === CONTROL_PLANE_NAME;
  const isOwnCa = !isMesh && certificates.current().clientCa !== undefined;
  if (isOwnCa && socket.authorized) return { ...unnamed, certificateName: nameInCertificate(leaf) };
  return { ...unnamed, member: mesh.ofCertificate(leaf.raw, isMesh && socket.authorized) };
}

export const HOW_TO_JOIN_HINT =
  "get an identity with a token of `weir token create`: `WEIR_JOIN=TOKEN weir join`, or `WEIR_JOIN=TOKEN weir agent`";

/** Returns a certificate's first URI (as used by SPIFFE), else its first DNS name, else its common name. */
export function nameInCertificate(certificate: PeerCertificate | undefined): string | undefined {
  const alternatives = certificate?.subjectaltname ?? "";
  // Node quotes names that contain `, `. Only a forged certificate has such a name, so all its names are ignored.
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

/** Returns a Bearer token, or the Basic password that clients send for `http://weir:TOKEN@HOST`. */
export function bearerOrBasicToken(header: string): string | undefined {
  const basic = BASIC.exec(header)?.[1];
  if (basic === undefined) return bearerToken(header);
  const pair = Buffer.from(basic, "base64").toString("utf8");
  return pair.slice(pair.indexOf(":") + 1);
}
