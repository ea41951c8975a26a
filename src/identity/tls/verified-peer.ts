import { X509Certificate } from "node:crypto";
import type { ClusterTrust } from "../../shared/core/trust.ts";
import { identityInCertificate, type PeerIdentity, whyDistrusted } from "./peer-identity.ts";

/** The size of the cache of parsed certificates. A peer opens many connections with the same certificate. */
const MAX_KNOWN = 1_000;

/** The maximum chain length; more than any user-provided CA needs. */
const MAX_CHAIN = 6;

const PEM = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

const known = new Map<string, VerifiedPeer>();

let parsedRoots = { pem: "", roots: [] as readonly X509Certificate[] };

/** A peer whose certificate chain the handshake verified. Its trust is checked again when the trust data changes. */
export class VerifiedPeer {
  readonly identity: PeerIdentity;
  readonly #chain: readonly X509Certificate[];
  #trust: ClusterTrust | undefined;
  #why: string | undefined;

  private constructor(identity: PeerIdentity, chain: readonly X509Certificate[]) {
    this.identity = identity;
    this.#chain = chain;
  }

  /**
   * @param leaf an X509Certificate or a PeerCertificate, with the chain that the peer sent
   * @returns `undefined` unless the leaf is a mesh certificate
   */
  static of(leaf: ChainLink): VerifiedPeer | undefined {
    const { fingerprint256 } = leaf;
    const cached = known.get(fingerprint256);
    if (cached !== undefined) return cached;
    const chain = chainOf(leaf);
    const identity = chain[0] && identityInCertificate(chain[0]);
    if (identity === undefined) return undefined;
    if (known.size >= MAX_KNOWN) known.clear();
    const peer = new VerifiedPeer(identity, chain);
    known.set(fingerprint256, peer);
    return peer;
  }

  /** @returns the reason for rejecting the peer, with the remedy. Cheap enough to call per request. */
  whyDistrusted(trust: ClusterTrust, nowMs: number): string | undefined {
    if (nowMs >= this.identity.expiresAtMs) return whyDistrusted(this.identity, trust, nowMs);
    if (trust !== this.#trust) {
      this.#trust = trust;
      this.#why = whyDistrusted(this.identity, trust, nowMs) ?? this.#whyUnrooted(trust);
    }
    return this.#why;
  }

  /** Whether both certificates have the same identity and holder, so that one revocation covers both. */
  hasSameHolderAs(other: VerifiedPeer | undefined): boolean {
    const { id, holder } = this.identity;
    return other?.identity.id === id && other.identity.holder === holder;
  }

  /** Checks the chain's signatures up to a trusted root. A peer can send certificates that the handshake did not use. */
  #whyUnrooted({ roots: pem }: ClusterTrust): string | undefined {
    if (pem !== parsedRoots.pem)
      parsedRoots = { pem, roots: (pem.match(PEM) ?? []).map((one) => new X509Certificate(one)) };
    let link = this.#chain[0];
    for (let depth = 0; link !== undefined && depth < MAX_CHAIN; depth++) {
      const signed = link;
      const signs = (issuer: X509Certificate): boolean =>
        issuer.ca && signed.checkIssued(issuer) && signed.verify(issuer.publicKey);
      if (parsedRoots.roots.some(signs)) return undefined;
      link = this.#chain.find((issuer) => issuer !== signed && signs(issuer));
    }
    return `the certificate of ${this.identity.id} stems from a root that is not trusted any more; its agent renews it once it reaches the control plane`;
  }
}

interface ChainLink {
  readonly raw: Buffer;
  readonly fingerprint256: string;
  readonly issuerCertificate?: ChainLink | undefined;
}

function chainOf(leaf: ChainLink): X509Certificate[] {
  const chain: X509Certificate[] = [];
  let link: ChainLink | undefined = leaf;
  while (link !== undefined && chain.length < MAX_CHAIN) {
    chain.push(link instanceof X509Certificate ? link : new X509Certificate(link.raw));
    link = link.issuerCertificate === link ? undefined : link.issuerCertificate;
  }
  return chain;
}
