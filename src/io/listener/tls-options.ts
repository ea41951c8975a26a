import { constants } from "node:crypto";
import { isIP } from "node:net";
import type { ClientCertificate, ServerCertificates } from "../../ports/certificates.ts";

/** A handshake takes two round trips, so a slower client only holds a socket. Node's default is 120 s. */
export const HANDSHAKE_TIMEOUT_MS = 10_000;

const [OPENSSL_MAJOR = 0, OPENSSL_MINOR = 0] = process.versions.openssl.split(".").map(Number);

/**
 * Lets a server use the key share that a client has sent. By default, Node 24 can reject an X25519 share in favour of P-384, which
 * adds a round trip and a much slower key exchange. The syntax needs OpenSSL 3.5, and keeps all default groups available.
 */
export const SERVER_GROUPS: string =
  OPENSSL_MAJOR * 100 + OPENSSL_MINOR >= 305
    ? "?X25519MLKEM768/?X25519:P-256:P-384/DEFAULT"
    : "auto";

/** For both ends of a connection within the mesh. AES-128 and X25519 cost less than Node's defaults. */
export const MESH_TLS = {
  ciphers:
    "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256:ECDHE+AESGCM",
  ecdhCurve: "X25519:P-256",
} as const;

/**
 * For a port whose owner judges each client itself, by `authorized` and the certificate: a client that the handshake
 * refuses would learn no reason. Sessions are not resumed, because that skips the check of the certificate.
 */
export const MESH_SERVER_TLS = {
  ...MESH_TLS,
  requestCert: true,
  rejectUnauthorized: false,
  secureOptions: constants.SSL_OP_NO_TICKET,
} as const;

/** What stays the same for the life of a port. */
export function handshakeOptions(certificates: ServerCertificates) {
  const requestCert = certificates.current().clientCa !== undefined;
  return { requestCert, rejectUnauthorized: requestCert, handshakeTimeout: HANDSHAKE_TIMEOUT_MS };
}

/** The current certificate of a port. */
export function serverContext(certificates: ServerCertificates) {
  const { cert, key, clientCa } = certificates.current();
  return { cert, key, ecdhCurve: SERVER_GROUPS, ...(clientCa !== undefined && { ca: clientCa }) };
}

/** What a client trusts and presents. Without a CA it trusts those of the system. */
export function clientContext({ ca, cert, key }: Partial<ClientCertificate> = {}) {
  return { ...(ca && { ca }), ...(cert && key && { cert, key }) };
}

/** Checks the server's certificate for `host`. Only a name may also be sent to the server. Source: RFC 6066, 3. */
export function serverIdentity(host: string): {
  readonly host: string;
  readonly servername?: string;
} {
  return isIP(host) === 0 ? { host, servername: host } : { host };
}
