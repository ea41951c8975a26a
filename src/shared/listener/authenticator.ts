import { parseSpiffeId } from "../core/spiffe-id.ts";
import type { BearerTokens } from "../tls/bearer-tokens.ts";
import type { Principal } from "./authorizer.ts";
import { type ConnectionPeer, HOW_TO_JOIN_HINT } from "./credentials.ts";
import type { ListenerSecurity } from "./listener-security.ts";
import type { MeshCallerVerifier, MeshMember } from "./mesh-callers.ts";

/** The maximum delay between a credential's expiry and the end of its streams. */
const EXPIRY_CHECK_MS = 1_000;

type Caller = Omit<ConnectionPeer, "address">;

/** The number of revoked streams to end per event loop turn. A shared token may have ten thousand streams. */
const ENDED_A_TURN = 100;

/** The pause between batches when ending revoked streams, which spreads the clients' reconnects over seconds. */
const PAUSE_MS = 20;

export interface CallerIdentity {
  readonly name: string;
  /** `undefined` on a port without tokens. */
  readonly token?: string;
  /** Set for a member of an initialised cluster. */
  readonly member?: MeshMember;
  /** Set for a member that has shown only a bearer token. */
  readonly lacksCertificate?: true;
}

export function principalOf(
  { name, member, lacksCertificate }: CallerIdentity,
  peer: string,
): Principal {
  if (member === undefined) return { name, peer };
  const { holder, services } = member;
  return { name, peer, holder, services, ...(lacksCertificate && { lacksCertificate }) };
}

export const ANONYMOUS: CallerIdentity = { name: "anonymous" };

export function isRevocableIdentity({ token, member }: CallerIdentity): boolean {
  return token !== undefined || member !== undefined;
}

/** A long-lived activity of an authenticated caller: a stream, a tunnel or a blocking request. */
export interface RevocableActivity {
  readonly identity: CallerIdentity;
  /** Set as soon as the token is removed or reassigned, or the member's credential becomes invalid. */
  isRevoked: boolean;
  /** Ends the activity. Called shortly after `isRevoked` is set. */
  end: () => void;
}

/** Authenticates the callers of one port, and ends their streams when their credentials become invalid. */
export class Authenticator {
  readonly #tokens: BearerTokens | undefined;
  readonly #mesh: MeshCallerVerifier | undefined;
  readonly #needsCertificate: boolean;
  readonly #grants = new Set<RevocableActivity>();
  #expiryCheck: NodeJS.Timeout | undefined;

  /** @param tokens the accepted tokens; `undefined` accepts every caller that passed the TLS handshake */
  constructor(tokens: BearerTokens | undefined, { mesh, certificates }: ListenerSecurity = {}) {
    this.#tokens = tokens;
    this.#mesh = mesh;
    this.#needsCertificate = certificates?.current().clientCa !== undefined;
    tokens?.onChange(() => this.#revoke());
    mesh?.onChange(() => this.#revokeMembers(Number.POSITIVE_INFINITY));
  }

  /** Identifies a caller by its token, or else by its certificate. @returns `undefined` to reject the caller */
  authenticate(peer: Caller, token: string | undefined): CallerIdentity | undefined {
    const member = this.#memberOf(peer, token);
    if (typeof member === "string") return undefined;
    if (member !== undefined)
      return {
        name: member.name,
        member,
        ...(typeof peer.member !== "object" && { lacksCertificate: true }),
      };
    if (this.#tokens === undefined) {
      return peer.certificateName === undefined ? ANONYMOUS : { name: peer.certificateName };
    }
    if (!token) return undefined;
    const name = this.#tokens.nameOf(token);
    return name === undefined ? undefined : { name, token };
  }

  /** Why an initialised cluster rejects a caller; `undefined` if the caller merely lacks a `--token-file` token. */
  whyRefused(peer: Caller, token: string | undefined): string | undefined {
    const member = this.#memberOf(peer, token);
    return typeof member === "string" ? member : undefined;
  }

  /** Tracks a long-lived activity. Calls `end` if the identity's credential becomes invalid before `release`. */
  hold(identity: CallerIdentity, end: () => void): RevocableActivity {
    const grant = { identity, isRevoked: false, end };
    if (isRevocableIdentity(identity)) this.#grants.add(grant);
    if (identity.member !== undefined) this.#expiryCheck ??= this.#checkExpiry();
    return grant;
  }

  release(grant: RevocableActivity): void {
    this.#grants.delete(grant);
  }

  /** @returns the member, a reason for rejection, or `undefined` to authenticate as in a cluster without a CA */
  #memberOf(peer: Caller, token: string | undefined): MeshMember | string | undefined {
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

  #whyNoStranger(
    mesh: MeshCallerVerifier,
    { certificateName, isLocal }: Caller,
  ): string | undefined {
    if (parseSpiffeId(certificateName ?? "")?.trustDomain === mesh.trustDomain)
      return `only this cluster's CA names the identities of ${mesh.trustDomain}; ${HOW_TO_JOIN_HINT}`;
    const isAllowed = this.#needsCertificate
      ? certificateName !== undefined
      : isLocal || mesh.allowsStrangers;
    return isAllowed
      ? undefined
      : `this control plane takes no caller without an identity; ${HOW_TO_JOIN_HINT}`;
  }

  /** Polls the wall clock for expired credentials, because a timer per stream would miss clock changes. */
  #checkExpiry(): NodeJS.Timeout {
    return setTimeout(() => {
      this.#revokeMembers(Date.now());
      this.#expiryCheck = this.#grants.size > 0 ? this.#checkExpiry() : undefined;
    }, EXPIRY_CHECK_MS).unref();
  }

  /** Rechecks the members whose credentials expire by `untilMs`, and ends the streams of those that are now rejected. */
  #revokeMembers(untilMs: number): void {
    const revoked: RevocableActivity[] = [];
    for (const grant of this.#grants) {
      const { member } = grant.identity;
      if (member === undefined || grant.isRevoked || member.expiresAtMs > untilMs) continue;
      grant.isRevoked = member.whyRefused() !== undefined;
      if (grant.isRevoked) revoked.push(grant);
    }
    // Ends the streams after a delay, so that a call that revoked its own credential still gets its response.
    if (revoked.length > 0) setTimeout(() => this.#end(revoked), PAUSE_MS);
  }

  #revoke(): void {
    /** Caches each token's owner, because a lookup compares the token with all known tokens. */
    const names = new Map<string, string | undefined>();
    const revoked: RevocableActivity[] = [];
    for (const grant of this.#grants) {
      const { token, name } = grant.identity;
      if (token === undefined) continue;
      if (names.getOrInsertComputed(token, () => this.#tokens?.nameOf(token)) === name) continue;
      grant.isRevoked = true;
      revoked.push(grant);
    }
    this.#end(revoked);
  }

  #end(grants: readonly RevocableActivity[]): void {
    for (const grant of grants.slice(0, ENDED_A_TURN)) if (this.#grants.delete(grant)) grant.end();
    const rest = grants.slice(ENDED_A_TURN);
    if (rest.length > 0) setTimeout(() => this.#end(rest), PAUSE_MS);
  }
}
