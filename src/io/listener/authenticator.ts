import type { BearerTokens } from "../../ports/bearer-tokens.ts";
import type { Peer } from "./credentials.ts";

/** Grants that end in one turn of the event loop. A shared token may have opened ten thousand streams. */
const ENDED_A_TURN = 100;

/** Between two such turns: clients with a new token come back over seconds, and not all at once. */
const PAUSE_MS = 20;

/** What a caller has proved. */
export interface Identity {
  readonly name: string;
  /** `undefined` on a port without tokens. */
  readonly token?: string;
}

export const ANONYMOUS: Identity = { name: "anonymous" };

/** Something that an identity opened and that goes on: a stream, a tunnel, a request that waits. */
export interface Grant {
  readonly identity: Identity;
  /** Set at once when the token is removed, or gets another holder. */
  isRevoked: boolean;
  /** Called a moment later. */
  end: () => void;
}

/** Names the callers of one port, and ends what they opened when their token is removed. */
export class Authenticator {
  readonly #tokens: BearerTokens | undefined;
  readonly #grants = new Set<Grant>();

  /** @param tokens callers must present one of them; `undefined` accepts all that the TLS handshake has accepted */
  constructor(tokens: BearerTokens | undefined) {
    this.#tokens = tokens;
    tokens?.onChange(() => this.#revoke());
  }

  /** The holder of the token, or else the name in the certificate. @returns `undefined` for a caller to refuse */
  authenticate(
    peer: Pick<Peer, "certificateName">,
    token: string | undefined,
  ): Identity | undefined {
    if (this.#tokens === undefined) {
      return peer.certificateName === undefined ? ANONYMOUS : { name: peer.certificateName };
    }
    if (!token) return undefined;
    const name = this.#tokens.nameOf(token);
    return name === undefined ? undefined : { name, token };
  }

  /** Calls `end` when the identity's token is removed before `release`. */
  hold(identity: Identity, end: () => void): Grant {
    const grant = { identity, isRevoked: false, end };
    if (identity.token !== undefined) this.#grants.add(grant);
    return grant;
  }

  release(grant: Grant): void {
    this.#grants.delete(grant);
  }

  #revoke(): void {
    /** By token, because checking one takes as long as comparing it with all others. */
    const names = new Map<string, string | undefined>();
    const revoked: Grant[] = [];
    for (const grant of this.#grants) {
      const { token = "", name } = grant.identity;
      if (!names.has(token)) names.set(token, this.#tokens?.nameOf(token));
      if (names.get(token) === name) continue;
      grant.isRevoked = true;
      revoked.push(grant);
    }
    this.#end(revoked);
  }

  #end(grants: readonly Grant[]): void {
    for (const grant of grants.slice(0, ENDED_A_TURN)) if (this.#grants.delete(grant)) grant.end();
    const rest = grants.slice(ENDED_A_TURN);
    if (rest.length > 0) setTimeout(() => this.#end(rest), PAUSE_MS);
  }
}
