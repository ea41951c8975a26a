import { signCertificate } from "../../../src/apps/control-plane/identity/io/certificates/x509-signer.ts";
import type { MeshIdentity, Svid } from "../../../src/identity/mesh-identity.ts";
import { generatePrivateKey, publicKeyOf } from "../../../src/identity/tls/keys.ts";
import type { ServiceKey } from "../../../src/shared/core/names.ts";
import { serviceSpiffeId } from "../../../src/shared/core/spiffe-id.ts";
import type { ClusterTrust } from "../../../src/shared/core/trust.ts";

const HOUR_MS = 3_600_000;

interface LeafOptions {
  /** The certificate's remaining lifetime; negative for an expired certificate. Default: an hour. */
  lifeMs?: number;
  holder?: string;
  hosts?: string[];
}

/** A `MeshIdentity` that a test changes by hand. */
export class TestIdentity implements MeshIdentity {
  #svids: readonly [Svid, ...Svid[]];
  #trust: ClusterTrust;
  readonly #listeners = new Set<() => void>();

  constructor(svids: readonly [Svid, ...Svid[]], trust: ClusterTrust) {
    this.#svids = svids;
    this.#trust = trust;
  }

  svids() {
    return this.#svids;
  }

  trust() {
    return this.#trust;
  }

  onChange(listener: () => void) {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  change({ svids, ...trust }: Partial<ClusterTrust> & { svids?: readonly [Svid, ...Svid[]] }) {
    this.#svids = svids ?? this.#svids;
    this.#trust = { ...this.#trust, version: this.#trust.version + 1, ...trust };
    for (const listener of this.#listeners) listener();
  }
}

/** A root and an issuer in memory, with the certificates that a control plane would issue. */
export async function testAuthority(trustDomain = "weir", name: string = crypto.randomUUID()) {
  const ca = async (type: "root" | "issuer", by?: { cert: string; key: string }) => {
    const key = generatePrivateKey();
    const cert = await signCertificate({
      type,
      trustDomain,
      by: by ?? { cert: "", key },
      publicKey: publicKeyOf(key),
      commonName: `${type} ${name}`,
      notBeforeMs: Date.now() - 48 * HOUR_MS,
      notAfterMs: Date.now() + 48 * HOUR_MS,
    });
    return { cert, key };
  };
  const root = await ca("root");
  const issuer = await ca("issuer", root);
  const trust: ClusterTrust = {
    trustDomain,
    version: 1,
    roots: root.cert,
    mode: "strict",
    revoked: [],
  };
  const svid = async (id: string, options: LeafOptions = {}, services: string[] = []) => {
    const { lifeMs = HOUR_MS, holder = "test.1", hosts = [] } = options;
    const key = generatePrivateKey();
    const expiresAtMs = Math.floor((Date.now() + lifeMs) / 1_000) * 1_000;
    const leaf = await signCertificate({
      type: "leaf",
      by: issuer,
      id,
      holder,
      services,
      hosts,
      publicKey: publicKeyOf(key),
      notBeforeMs: Date.now() - 24 * HOUR_MS,
      notAfterMs: expiresAtMs,
    });
    return { id, cert: leaf + issuer.cert, key, expiresAtMs };
  };
  /** Issues one certificate per service. @param names service names, such as `orders` or `shop/orders` */
  const svids = (names: string | string[], options?: LeafOptions) => {
    const keys = [names].flat().map((name) => (name.includes("/") ? name : `default/${name}`));
    const all = keys.map((key) =>
      svid(serviceSpiffeId(trustDomain, key as ServiceKey), options, keys),
    );
    return Promise.all(all) as Promise<[Svid, ...Svid[]]>;
  };
  const identity = async (names: string | string[], options?: LeafOptions) =>
    new TestIdentity(await svids(names, options), trust);
  return { trust, svid, svids, identity };
}
