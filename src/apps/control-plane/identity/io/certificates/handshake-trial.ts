import { duplexPair } from "node:stream";
import { connect, createServer } from "node:tls";
import { CONTROL_PLANE_NAME } from "../../../../../core/identity/trust.ts";
import type { SigningPair } from "../../ports/signer.ts";

/**
 * A handshake of mutual TLS in memory: only OpenSSL knows all that it holds against a chain.
 * @param roots what both sides trust
 * @returns OpenSSL's reason; `""` when each accepts the other
 */
export async function whyRejected(
  server: SigningPair,
  client: SigningPair,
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
