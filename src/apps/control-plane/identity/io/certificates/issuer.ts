import { generatePrivateKey, publicKeyOf } from "../../../../../identity/tls/keys.ts";
import { MeshError } from "../../../../../shared/core/mesh-error.ts";
import { CERT_BACKDATE_MS } from "../../../../../shared/core/trust.ts";
import {
  type Authority,
  activeRoot,
  type CaRoot,
  chainAboveIssuer,
  issuerNameSuffix,
  issuingRoot,
  trustedRoots,
} from "../../core/authority.ts";
import type { CertAndKey, LeafSignRequest, Signer } from "../../signer.ts";
import { newTokenId } from "../enrolment/names.ts";
import type { UnlockedAuthority } from "../state/sealed-secrets.ts";

/**
 * An intermediate CA's lifetime, in leaf lifetimes. The CA is replaced after one leaf lifetime, so that no leaf
 * outlives the CA.
 */
const ISSUER_LIVES = 3;

/**
 * The DNS name in every member's certificate, for clients such as Prometheus that verify only DNS names. Without it,
 * OpenSSL would treat the holder (the CN) as a DNS name, which name constraints would reject.
 */
const MEMBER_NAME = "member.weir";

/** The OID 2.5.29.30 in DER. Source: RFC 5280, 4.2.1.10. */
const NAME_CONSTRAINTS = Buffer.from("0603551d1e", "hex");

export function hasNameConstraints(authority: Authority): boolean {
  return trustedRoots(authority)
    .flatMap(({ isOwn, chain, anchor }) =>
      isOwn ? (chain + anchor).split(/-----[A-Z ]+-----/) : [],
    )
    .some((base64) => Buffer.from(base64, "base64").includes(NAME_CONSTRAINTS));
}

export type LeafSubject = Pick<
  LeafSignRequest,
  "id" | "holder" | "services" | "hosts" | "publicKey"
>;

/** This replica's intermediate CA. Its in-memory key is replaced periodically, and for a new root or generation. */
export class IntermediateCa {
  readonly #sign: Signer;
  #current:
    | { readonly key: string; readonly madeAtMs: number; readonly pair: Promise<CertAndKey> }
    | undefined;

  constructor(sign: Signer) {
    this.#sign = sign;
  }

  /** @returns the leaf with its chain. @throws MeshError when the root has expired */
  async issue(open: UnlockedAuthority, leaf: LeafSubject, nowMs: number): Promise<string> {
    const { authority } = open;
    // Replicas always use the new root. Existing members verify it through the succession of roots, and new members
    // know no other root.
    const isReplica = leaf.hosts.length > 0;
    const root = isReplica ? activeRoot(authority) : issuingRoot(authority, nowMs);
    const { expiresAtMs } = root;
    if (expiresAtMs <= nowMs) throw new MeshError("STORAGE_FAILED", expiredRoot(expiresAtMs));
    const by = await this.#pair(open, root, nowMs);
    const notAfterMs = Math.min(expiresAtMs, nowMs + authority.leafLifeMs);
    const times = { notBeforeMs: nowMs - CERT_BACKDATE_MS, notAfterMs };
    const hosts = isReplica ? leaf.hosts : [MEMBER_NAME];
    const pem = await this.#sign({ ...leaf, ...times, hosts, type: "leaf", by });
    return pem + by.cert + chainAboveIssuer(authority, root);
  }

  #pair(
    { authority, secrets }: UnlockedAuthority,
    root: CaRoot,
    nowMs: number,
  ): Promise<CertAndKey> {
    const { trustDomain, generation, leafLifeMs } = authority;
    const rootKey = root.state === "active" ? secrets.rootKey : (secrets.formerKey ?? "");
    const wanted = `${root.pin} ${generation}`;
    const ageMs = nowMs - (this.#current?.madeAtMs ?? 0);
    if (this.#current?.key === wanted && ageMs >= 0 && ageMs < leafLifeMs)
      return this.#current.pair;
    const key = generatePrivateKey();
    const pair = this.#sign({
      type: "issuer",
      trustDomain,
      publicKey: publicKeyOf(key),
      by: { cert: root.cert, key: rootKey },
      commonName: `issuer ${newTokenId()}${issuerNameSuffix(root)}`,
      notBeforeMs: nowMs - CERT_BACKDATE_MS,
      notAfterMs: Math.min(root.expiresAtMs, nowMs + ISSUER_LIVES * leafLifeMs),
    }).then((cert) => ({ cert, key }));
    this.#current = { key: wanted, madeAtMs: nowMs, pair };
    pair.catch(() => {
      if (this.#current?.pair === pair) this.#current = undefined;
    });
    return pair;
  }
}

function expiredRoot(atMs: number): string {
  return `the cluster's root expired at ${new Date(atMs).toISOString()}; stop one replica, run \`weir ca rotate --state-dir FOLDER\` on its machine, and start it again`;
}
