import type { Socket } from "node:net";
import { Authenticator, type RevocableActivity } from "../../shared/listener/authenticator.ts";
import { bearerOrBasicToken } from "../../shared/listener/credentials.ts";
import type { BearerTokens } from "../../shared/tls/bearer-tokens.ts";

/** A placeholder peer. Tokens take precedence over certificates, so the certificate is not read. */
const ANY_PEER = { certificateName: undefined };

/** Checks the tokens of a proxy's clients. Removing a token closes the connections and tunnels that presented it. */
export class ClientTokenVerifier {
  readonly #authenticator: Authenticator;
  /** The accepted tokens of each connection. A downstream proxy may send several clients' tokens on one connection. */
  readonly #grants = new WeakMap<Socket, Map<string | undefined, RevocableActivity>>();

  constructor(tokens: BearerTokens) {
    this.#authenticator = new Authenticator(tokens);
  }

  /** @param header `Proxy-Authorization` of a request on this connection; `""` without one. */
  accepts(header: string, socket: Socket): boolean {
    const identity = this.#authenticator.authenticate(ANY_PEER, bearerOrBasicToken(header));
    if (identity === undefined) return false;
    const grants = this.#grants.get(socket) ?? this.#opened(socket);
    if (grants.get(identity.token)?.identity.name !== identity.name) {
      grants.set(
        identity.token,
        this.#authenticator.hold(identity, () => socket.destroy()),
      );
    }
    return true;
  }

  #opened(socket: Socket): Map<string | undefined, RevocableActivity> {
    const grants = new Map<string | undefined, RevocableActivity>();
    this.#grants.set(socket, grants);
    socket.once("close", () => {
      for (const grant of grants.values()) this.#authenticator.release(grant);
    });
    return grants;
  }
}
