import { constants } from "node:crypto";
import { isIP } from "node:net";
import type { ConnectionOptions } from "node:tls";
import type { ServerCertificates } from "../tls/certificates.ts";

/** The TLS handshake timeout, far above the two round trips needed. Node's 120 s would let slow clients hold sockets. */
export const HANDSHAKE_TIMEOUT_MS = 10_000;

/**
 * Makes a server choose a cheap key exchange if the client supports one, even if that takes a round trip for another key share.
 * P-384 blocks the event loop for milliseconds, so a burst of such handshakes delays all requests. The syntax
 * keeps all default groups available.
 */
export const SERVER_TLS_GROUPS = "?X25519MLKEM768/?X25519:P-256/P-384/DEFAULT";

/** TLS options for both ends of a mesh connection. AES-128 and X25519 cost less CPU than Node's defaults. */
export const MESH_TLS = {
  ciphers:
    "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256:ECDHE+AESGCM",
  ecdhCurve: "X25519:P-256",
} as const;

/**
 * TLS options for a port that verifies client certificates after the handshake, so that it can tell clients why they
 * are rejected. Session resumption is disabled, because it skips the certificate check.
 */
export const MESH_SERVER_TLS = {
  ...MESH_TLS,
  requestCert: true,
  rejectUnauthorized: false,
  secureOptions: constants.SSL_OP_NO_TICKET,
} as const;

/** The TLS options that do not change when a port's certificates are reloaded. */
export function handshakeOptions(certificates: ServerCertificates) {
  const requestCert = certificates.current().clientCa !== undefined;
  return { requestCert, rejectUnauthorized: requestCert, handshakeTimeout: HANDSHAKE_TIMEOUT_MS };
}

export function serverTlsOptions(certificates: ServerCertificates) {
  const { cert, key, clientCa } = certificates.current();
  return {
    cert,
    key,
    ecdhCurve: SERVER_TLS_GROUPS,
    ...(clientCa !== undefined && { ca: clientCa }),
  };
}

/** Returns TLS options to verify the server as `host`. SNI has neither an IP address nor a final dot. Source: RFC 6066, 3. */
export function tlsServerNameOptions(host: string): Pick<ConnectionOptions, "host" | "servername"> {
  return isIP(host) === 0 ? { host, servername: host.replace(/\.$/, "") } : { host };
}
