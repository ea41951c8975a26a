import { ServerCredentials } from "@grpc/grpc-js";
import { handshakeOptions, serverTlsOptions } from "../../listener/tls-options.ts";
import type { ServerCertificates } from "../../tls/certificates.ts";

/** TLS with certificates that may be replaced at run time, or plaintext without certificates. */
export function serverCredentials(certificates: ServerCertificates | undefined): ServerCredentials {
  if (certificates === undefined) return ServerCredentials.createInsecure();
  return new ReplaceableCertificate(certificates);
}

/**
 * TLS credentials that can be replaced: new connections use the current certificate, and open ones keep theirs. The
 * certificate and CA change together, and only after validation. grpc-js's own provider replaces them separately, and
 * refuses all connections while one file is unreadable. Source: grpc-js 1.14, server-credentials.ts.
 */
class ReplaceableCertificate extends ServerCredentials {
  constructor(certificates: ServerCertificates) {
    super(handshakeOptions(certificates), serverTlsOptions(certificates));
    certificates.onChange(() => this.updateSecureContextOptions(serverTlsOptions(certificates)));
  }

  /** Compares by identity, because servers with equal credentials may share a port. */
  _equals(other: ServerCredentials): boolean {
    return this === other;
  }
}
