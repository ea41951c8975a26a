import { X509Certificate } from "node:crypto";
import { parseSpiffeId } from "../../shared/core/spiffe-id.ts";
import type { ClusterTrust, RegionTrust } from "../../shared/core/trust.ts";
import { identityInCertificate, type PeerIdentity, whyDistrusted } from "./peer-identity.ts";

/** The size of the cache of parsed certificates. A peer opens many connections with the same certificate. */
const MAX_KNOWN = 1_000;

/** The maximum chain length; more than any user-provided CA needs. */
const MAX_CHAIN = 6;

const PEM = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

const known = new Map<string, VerifiedPeer>();

/** The size of the cache of parsed roots, which holds one entry per region and those from before rotations. */
const MAX_ROOT_BUNDLES = 64;

const parsedRoots = new Map<string, readonly X509Certificate[]>();

/** A peer whose certificate chain the handshake verified. Its trust is checked again when the trust data changes. */
export class VerifiedPeer {
  readonly identity: PeerIdentity;
  readonly #chain: readonly X509Certificate[];
  #trust: ClusterTrust | undefined;
  #why: string | undefined;
  /** The other region to which `#trust` assigns the peer. */
  #region: RegionTrust | undefined;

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

  /** Returns the other region that issued the certificate; `undefined` for a local or an unknown issuer. */
  regionIn(trust: ClusterTrust): string | undefined {
    if (trust !== this.#trust) this.#judge(trust);
    return this.#region?.name;
  }

  /**
   * Cheap enough to call per request.
   * @param region the other region to which the peer must belong. Default: the peer must belong to this cluster.
   * @returns the reason for rejecting the peer, with the remedy
   */
  whyDistrusted(trust: ClusterTrust, nowMs: number, region?: string): string | undefined {
    const { identity } = this;
    const actual = this.regionIn(trust);
    if (actual !== region)
      return region === undefined
        ? `${identity.id} belongs to the region ${actual}, and not to this cluster`
        : `the certificate of ${identity.id} does not stem from a trusted root of the region ${region}; check \`weir regions\``;
    if (nowMs < identity.expiresAtMs) return this.#why;
    return whyDistrusted(identity, this.#region ?? trust, nowMs);
  }

  /** Whether both certificates have the same identity and holder, so that one revocation covers both. */
  hasSameHolderAs(other: VerifiedPeer | undefined): boolean {
    const { id, holder } = this.identity;
    return other?.identity.id === id && other.identity.holder === holder;
  }

  /** Determines everything that does not depend on the time. */
  #judge(trust: ClusterTrust): void {
    const { id } = this.identity;
    const name = parseSpiffeId(id);
    const hasIssued = ({ trustDomain, roots }: ClusterTrust | RegionTrust): boolean =>
      trustDomain === name?.trustDomain && this.#isRootedIn(parseRoots(roots));
    const isLocal = hasIssued(trust);
    const regions = isLocal ? [] : (trust.regions ?? []).filter(hasIssued);
    this.#trust = trust;
    // A certificate that fits two regions could evade the revocations and caller lists of either.
    this.#region = regions.length === 1 ? regions[0] : undefined;
    this.#why = whyDistrusted(this.identity, this.#region ?? trust, Number.NEGATIVE_INFINITY);
    if (isLocal) return;
    if (regions.length > 1)
      this.#why = `the certificate of ${id} fits several regions (${regions.map((one) => one.name).join(", ")}); delete all but one of them`;
    else if (this.#region === undefined)
      this.#why ??= `the certificate of ${id} stems from a root that is not trusted any more; its agent renews it once it reaches the control plane`;
    else if (name?.role !== "service")
      this.#why ??= `${id} belongs to the region ${this.#region.name}, and only services may call across regions`;
  }

  /** Checks the chain's signatures up to one of the roots. A peer can send certificates that the handshake did not use. */
  #isRootedIn(roots: readonly X509Certificate[]): boolean {
    let link = this.#chain[0];
    for (let depth = 0; link !== undefined && depth < MAX_CHAIN; depth++) {
      const signed = link;
      const signs = (issuer: X509Certificate): boolean =>
        issuer.ca && signed.checkIssued(issuer) && signed.verify(issuer.publicKey);
      if (roots.some(signs)) return true;
      link = this.#chain.find((issuer) => issuer !== signed && signs(issuer));
    }
    return false;
  }
}

function parseRoots(pem: string): readonly X509Certificate[] {
  const cached = parsedRoots.get(pem);
  if (cached !== undefined) return cached;
  if (parsedRoots.size >= MAX_ROOT_BUNDLES) parsedRoots.clear();
  const roots = (pem.match(PEM) ?? []).flatMap((one) => {
    try {
      return new X509Certificate(one);
    } catch {
      // An unreadable root of one region must not affect the others.
      return [];
    }
  });
  parsedRoots.set(pem, roots);
  return roots;
}

/** Returns the roots of this cluster and of all regions as PEM. Only `VerifiedPeer` can tell their certificates apart. */
export function rootsOfAllRegions({ roots, regions = [] }: ClusterTrust): string {
  return [roots, ...regions.flatMap((region) => parseRoots(region.roots))].join("\n");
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
