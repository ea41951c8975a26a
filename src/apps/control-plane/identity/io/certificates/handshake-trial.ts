import { duplexPair } from "node:stream";
import { connect, createServer } from "node:tls";
import { CONTROL_PLANE_NAME } from "../../../../../shared/core/trust.ts";
import type { CertAndKey } from "../../signer.ts";

/**
 * Runs a mutual TLS handshake in memory, because only OpenSSL knows all the checks that it applies to a chain.
 * @param roots the root certificates that both sides trust
 * @returns OpenSSL's error, or `""` if both sides accept each other
 */
export async function whyHandshakeFails(
  server: CertAndKey,
  client: CertAndKey,
  roots: string,
): Promise<string> {
  const [near, far] = duplexPair();
  const verdict = Promise.withResolvers<string>();
  const failed = (error: Error): void => verdict.resolve(error.message);
  try {
    createServer({ ...server, ca: roots, requestCert: true, rejectUnauthorized: false })
      .on("tlsClientError", failed)
      .on("secureConnection", (socket) => {
        socket.on("error", failed);
        verdict.resolve(socket.authorized ? "" : String(socket.authorizationError));
      })
      .emit("connection", far);
    const names = { servername: CONTROL_PLANE_NAME, checkServerIdentity: () => undefined };
    connect({ ...client, ...names, ca: roots, socket: near }).on("error", failed);
  } catch (error) {
    failed(error as Error);
  }
  return verdict.promise.finally(() => {
    near.destroy();
    far.destroy();
  });
}
