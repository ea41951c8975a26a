import { parseSpiffeId } from "../../core/identity/spiffe-id.ts";
import type { Principal } from "../../ports/authorizer.ts";
import type { BearerTokens } from "../../ports/bearer-tokens.ts";
import type { ListenerSecurity } from "../../ports/listener-security.ts";
import type { Member, MeshCallers } from "../../ports/mesh-callers.ts";
import { JOIN, type Peer } from "./credentials.ts";

/** How late a stream ends after its credential expired. */
const EXPIRY_CHECK_MS = 1_000;

type Caller = Omit<Peer, "address">;

/** Grants that end in one turn of the event loop. A shared token may have opened ten thousand streams. */
const ENDED_A_TURN = 100;

/** Between two such turns: clients with a new token come back over seconds, and not all at once. */
const PAUSE_MS = 20;

/** What a caller has proved. */
export interface Identity {
  readonly name: string;
  /** `undefined` on a port without tokens. */
  readonly token?: string;
  /** Set for a member of an initialised cluster. */
  readonly member?: Member;
}

export function principalOf({ name, member }: Identity, peer: string): Principal {
  return member ? { name, peer, holder: member.holder, services: member.services } : { name, peer };
}

export const ANONYMOUS: Identity = { name: "anonymous" };

export function canEnd({ token, member }: Identity): boolean {
  return token !== undefined || member !== undefined;
}

/** Something that an identity opened and that goes on: a stream, a tunnel, a request that waits. */
export interface Grant {
  readonly identity: Identity;
  /** Set at once when the token is removed or gets another holder, or a member's credential ends. */
  isRevoked: boolean;
  /** Called a moment later. */
  end: () => void;
}

/** Names the callers of one port, and ends what they opened when their credential ends. */
export class Authenticator {
  readonly #tokens: BearerTokens | undefined;
  readonly #mesh: MeshCallers | undefined;
  readonly #needsCertificate: boolean;
  readonly #grants = new Set<Grant>();
  #expiryCheck: NodeJS.Timeout | undefined;

  /** @param tokens callers must present one of them; `undefined` accepts all that the TLS handshake has accepted */
  constructor(tokens: BearerTokens | undefined, { mesh, certificates }: ListenerSecurity = {}) {
    this.#tokens = tokens;
    this.#mesh = mesh;
    this.#needsCertificate = certificates?.current().clientCa !== undefined;
    tokens?.onChange(() => this.#revoke());
    mesh?.onChange(() => this.#revokeMembers(Number.POSITIVE_INFINITY));
  }

  /** The holder of the token, or else the name in the certificate. @returns `undefined` for a caller to refuse */
  authenticate(peer: Caller, token: string | undefined): Identity | undefined {
    const member = this.#memberOf(peer, token);
    if (member !== undefined)
      return typeof member === "string" ? undefined : { name: member.name, member };
    if (this.#tokens === undefined) {
      return peer.certificateName === undefined ? ANONYMOUS : { name: peer.certificateName };
    }
    if (!token) return undefined;
    const name = this.#tokens.nameOf(token);
    return name === undefined ? undefined : { name, token };
  }

  /** Why an initialised cluster refuses a caller; `undefined` when it only lacks a token of `--token-file`. */
  whyRefused(peer: Caller, token: string | undefined): string | undefined {
    const member = this.#memberOf(peer, token);
    return typeof member === "string" ? member : undefined;
  }

  /** Calls `end` when the identity's credential ends before `release`. */
  hold(identity: Identity, end: () => void): Grant {
    const grant = { identity, isRevoked: false, end };
    if (canEnd(identity)) this.#grants.add(grant);
    if (identity.member !== undefined) this.#expiryCheck ??= this.#checkExpiry();
    return grant;
  }

  release(grant: Grant): void {
    this.#grants.delete(grant);
  }

  /** @returns a reason for a caller to refuse, and `undefined` for one that is judged as in a cluster without a CA */
  #memberOf(peer: Caller, token: string | undefined): Member | string | undefined {
    const mesh = this.#mesh;
    if (mesh === undefined) return undefined;
    const bearer = token ? mesh.ofToken(token) : undefined;
    if (bearer !== undefined)
      return peer.isExposed
        ? "a token is not accepted in plaintext from another machine; use TLS"
        : bearer;
    if (typeof peer.member === "object") return peer.member.whyRefused() ?? peer.member;
    return peer.member ?? this.#whyNoStranger(mesh, peer);
  }

  #whyNoStranger(mesh: MeshCallers, { certificateName, isLocal }: Caller): string | undefined {
    if (parseSpiffeId(certificateName ?? "")?.trustDomain === mesh.trustDomain)
      return `only this cluster's CA names the identities of ${mesh.trustDomain}; ${JOIN}`;
    const isAllowed = this.#needsCertificate
      ? certificateName !== undefined
      : isLocal || mesh.allowsStrangers;
    return isAllowed
      ? undefined
      : `this control plane takes no caller without an identity; ${JOIN}`;
  }

  /** By the wall clock, which a timer for each grant would not follow. */
  #checkExpiry(): NodeJS.Timeout {
    return setTimeout(() => {
      this.#revokeMembers(Date.now());
      this.#expiryCheck = this.#grants.size > 0 ? this.#checkExpiry() : undefined;
    }, EXPIRY_CHECK_MS).unref();
  }

  /** Judges those again whose credential expires until then. */
  #revokeMembers(untilMs: number): void {
    const revoked: Grant[] = [];
    for (const grant of this.#grants) {
      const { member } = grant.identity;
      if (member === undefined || grant.isRevoked || member.expiresAtMs > untilMs) continue;
      grant.isRevoked = member.whyRefused() !== undefined;
      if (grant.isRevoked) revoked.push(grant);
    }
    // Later, so that the call that ended its own credential gets its response.
    if (revoked.length > 0) setTimeout(() => this.#end(revoked), PAUSE_MS);
  }

  #revoke(): void {
    /** By token, because checking one takes as long as comparing it with all others. */
    const names = new Map<string, string | undefined>();
    const revoked: Grant[] = [];
    for (const grant of this.#grants) {
      const { token, name } = grant.identity;
      if (token === undefined) continue;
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
