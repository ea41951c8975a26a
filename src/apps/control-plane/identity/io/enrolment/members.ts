import { X509Certificate } from "node:crypto";
import { parseBearerToken } from "../../../../../identity/core/token-text.ts";
import { sha256Base64Url } from "../../../../../identity/tls/keys.ts";
import {
  identityInCertificate,
  type PeerIdentity,
  whyDistrusted,
} from "../../../../../identity/tls/peer-identity.ts";
import type { ServiceKey } from "../../../../../shared/core/names.ts";
import { CONTROL_PLANE_NAME, type MemberTrust } from "../../../../../shared/core/trust.ts";
import { HOW_TO_JOIN_HINT } from "../../../../../shared/listener/credentials.ts";
import type { MeshMember } from "../../../../../shared/listener/mesh-callers.ts";
import type { Clock } from "../../../../../shared/timing/clock.ts";
import {
  type Authority,
  type CaRoot,
  expiryCheckTimeMs,
  issuerNameSuffix,
  trustOf,
} from "../../core/authority.ts";
import { spiffeIdsOfGrant, validateToken } from "../../core/tokens.ts";

/** The size limit of the issuer cache. Each replica creates one intermediate CA a day. */
const MAX_KNOWN_ISSUERS = 1_000;

const NOT_ISSUED = `this cluster did not issue that certificate; ${HOW_TO_JOIN_HINT}`;
const NOT_VERIFIED = `that certificate cannot be verified: send it with its chain, ask for the server name ${CONTROL_PLANE_NAME}, and compare the clocks`;

/** A leaf that this cluster issued, whether or not it is still valid. */
export interface IssuedLeaf extends PeerIdentity {
  /** The pin of the root that the leaf chains to. */
  readonly pin: string;
}

export class MemberVerifier {
  readonly #authority: () => Authority;
  readonly #clock: Clock;
  /** Maps each issuer's fingerprint to the pin of the root that signed it. */
  readonly #issuers = new Map<string, string>();
  #trust: { readonly of: Authority; readonly trust: MemberTrust } | undefined;

  constructor(authority: () => Authority, clock: Clock) {
    this.#authority = authority;
    this.#clock = clock;
  }

  /** Returns the same object until the data changes. */
  get trust(): MemberTrust {
    const of = this.#authority();
    if (this.#trust?.of === of) return this.#trust.trust;
    const [former, trust] = [this.#trust?.trust, trustOf(of)];
    const isSame = former !== undefined && JSON.stringify(former) === JSON.stringify(trust);
    this.#trust = { of, trust: isSame ? former : trust };
    return this.#trust.trust;
  }

  /** The wall-clock time, corrected if the clock is known to be behind. */
  get nowMs(): number {
    return expiryCheckTimeMs(this.#authority(), this.#clock.wallMs());
  }

  rootOf({ pin }: IssuedLeaf): CaRoot | undefined {
    return this.#authority().roots.find((root) => root.pin === pin);
  }

  /** Returns the leaf's identity if this cluster signed the chain. Does not check expiry. */
  issued([leaf, issuer]: readonly X509Certificate[]): IssuedLeaf | undefined {
    if (leaf === undefined || issuer?.ca !== true) return undefined;
    const pin = this.#pinAbove(issuer);
    const identity =
      pin !== undefined && leaf.verify(issuer.publicKey) && identityInCertificate(leaf);
    return identity ? { ...identity, pin } : undefined;
  }

  readonly ofCertificate = (der: Uint8Array, isVerified: boolean): MeshMember | string => {
    const leaf = new X509Certificate(der);
    const identity = identityInCertificate(leaf);
    // Node does not expose the client's chain to a server, so the issuer's name identifies the root.
    const pin = this.#authority().roots.find((root) =>
      leaf.issuer?.endsWith(issuerNameSuffix(root)),
    )?.pin;
    if (identity === undefined || pin === undefined) return NOT_ISSUED;
    const issued = { ...identity, pin };
    const { id: name, holder, services, expiresAtMs } = issued;
    const whyRefused = (): string | undefined => {
      const { state } = this.rootOf(issued) ?? {};
      if (state !== "active" && state !== "trusted")
        return `the certificate of ${name} is of a root that was replaced; its agent renews it, or says why it cannot`;
      return whyDistrusted(issued, this.trust, this.nowMs);
    };
    if (!isVerified) return whyRefused() ?? NOT_VERIFIED;
    return { name, holder, services, expiresAtMs, whyRefused };
  };

  readonly ofToken = (text: string): MeshMember | string | undefined => {
    const parsed = parseBearerToken(text);
    if (parsed === undefined) return undefined;
    const shown = { id: parsed.id, secretHash: sha256Base64Url(parsed.secret), isBearer: true };
    const judged = () => validateToken(this.#authority(), shown, this.nowMs);
    const token = judged();
    if (typeof token === "string") return token;
    return {
      name: spiffeIdsOfGrant(this.trust.trustDomain, token)[0] ?? "",
      holder: token.id,
      services: token.role === "service" ? (token.names as ServiceKey[]) : [],
      expiresAtMs: token.expiresAtMs,
      whyRefused: () => [judged()].find((result) => typeof result === "string"),
    };
  };

  #pinAbove(issuer: X509Certificate): string | undefined {
    const known = this.#issuers.get(issuer.fingerprint256);
    if (known !== undefined) return known;
    const isAbove = ({ cert }: CaRoot) => issuer.verify(new X509Certificate(cert).publicKey);
    const pin = this.#authority().roots.findLast(isAbove)?.pin;
    if (this.#issuers.size >= MAX_KNOWN_ISSUERS) this.#issuers.clear();
    if (pin !== undefined) this.#issuers.set(issuer.fingerprint256, pin);
    return pin;
  }
}
