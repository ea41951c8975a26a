import type { Socket } from "node:net";
import type { BearerTokens } from "../../ports/bearer-tokens.ts";
import { Authenticator, type Grant } from "../listener/authenticator.ts";
import { bearerOrBasicToken } from "../listener/credentials.ts";

/** A token takes precedence over a certificate, so none is read. */
const ANY_PEER = { certificateName: undefined };

/** The tokens that clients of a proxy must present. Removing one closes the connections that showed it, tunnels too. */
export class ClientTokens {
  readonly #authenticator: Authenticator;
  /** By connection and token, because a proxy before this one may send the requests of several clients. */
  readonly #grants = new WeakMap<Socket, Map<string | undefined, Grant>>();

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

  #opened(socket: Socket): Map<string | undefined, Grant> {
    const grants = new Map<string | undefined, Grant>();
    this.#grants.set(socket, grants);
    socket.once("close", () => {
      for (const grant of grants.values()) this.#authenticator.release(grant);
    });
    return grants;
  }
}
