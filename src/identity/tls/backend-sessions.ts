import { type ConnectionOptions, connect, type SecureContext, type TLSSocket } from "node:tls";
import { BoundedMap } from "../../shared/core/bounded-map.ts";

/** Source: Node's `https.Agent`, `maxCachedSessions`. */
const MAX_SESSIONS = 100;

/**
 * Resumes TLS sessions with servers outside the mesh. A resumed session is not verified again, so it is offered only with the
 * trusted CAs and the name that it was verified for.
 */
export class BackendSessions {
  readonly #byTrust = new WeakMap<SecureContext, Map<string, Buffer>>();

  /** @param server the name that the options verify, and the address */
  connect(server: string, secureContext: SecureContext, options: ConnectionOptions): TLSSocket {
    const sessions = this.#byTrust.getOrInsertComputed(
      secureContext,
      () => new BoundedMap(MAX_SESSIONS),
    );
    const socket = connect({ ...options, secureContext, session: sessions.get(server) });
    // Node emits this event only after the certificate has been verified.
    socket.on("session", (session: Buffer) => sessions.set(server, session));
    // Some servers abort the handshake instead of ignoring a session that they do not know.
    return socket.on("close", () => socket.authorized || sessions.delete(server));
  }
}
