import { ServerCredentials } from "@grpc/grpc-js";
import type { ServerCertificates } from "../../../ports/certificates.ts";

/** A handshake takes two round trips, so a slower client only holds a socket. Node's default is 120 s. */
const HANDSHAKE_TIMEOUT_MS = 10_000;

/** TLS with certificates that may be replaced at run time, or plaintext without certificates. */
export function serverCredentials(certificates: ServerCertificates | undefined): ServerCredentials {
  if (certificates === undefined) return ServerCredentials.createInsecure();
  return new ReplaceableCertificate(certificates);
}

/**
 * New connections use the current certificate, and open ones keep theirs. Certificate and CA change
 * together, and only to files that passed their checks. grpc-js's own provider replaces them one after
 * the other and refuses all connections while one is unreadable. Source: grpc-js 1.14, server-credentials.ts.
 */
class ReplaceableCertificate extends ServerCredentials {
  constructor(certificates: ServerCertificates) {
    const mustShowCertificate = certificates.current().clientCa !== undefined;
    super(
      {
        requestCert: mustShowCertificate,
        rejectUnauthorized: mustShowCertificate,
        handshakeTimeout: HANDSHAKE_TIMEOUT_MS,
      },
      contextOf(certificates),
    );
    certificates.onChange(() => this.updateSecureContextOptions(contextOf(certificates)));
  }

  /** Never equal to others, since servers with equal credentials may share a port. */
  _equals(other: ServerCredentials): boolean {
    return this === other;
  }
}

function contextOf(certificates: ServerCertificates) {
  const { cert, key, clientCa } = certificates.current();
  return clientCa === undefined ? { cert, key } : { cert, key, ca: clientCa };
}
