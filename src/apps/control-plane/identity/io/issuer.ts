import { BACKDATE_MS } from "../../../../core/identity/trust.ts";
import { MeshError } from "../../../../core/model/mesh-error.ts";
import { newKey, publicKeyOf } from "../../../../io/identity/keys.ts";
import { activeRoot, chainOf, markOf } from "../core/authority.ts";
import type { LeafOrder, Signer, SigningPair } from "../ports/signer.ts";
import { newTokenId, type OpenAuthority } from "./roots.ts";

/** An issuer lives three lives of a leaf and is replaced after one, so that no leaf outlives it. */
const ISSUER_LIVES = 3;

export type Leaf = Pick<LeafOrder, "id" | "holder" | "services" | "hosts" | "publicKey">;

/** This replica's intermediate CA. Its key is only in memory; it replaces itself when it is due, or when the authority says so. */
export class Issuer {
  readonly #sign: Signer;
  #current:
    | { readonly key: string; readonly madeAtMs: number; readonly pair: Promise<SigningPair> }
    | undefined;

  constructor(sign: Signer) {
    this.#sign = sign;
  }

  /** @returns the leaf with its chain. @throws MeshError when the root has expired */
  async issue(open: OpenAuthority, leaf: Leaf, nowMs: number): Promise<string> {
    const { authority } = open;
    const { expiresAtMs } = activeRoot(authority);
    if (expiresAtMs <= nowMs) throw new MeshError("STORAGE_FAILED", expiredRoot(expiresAtMs));
    const by = await this.#pair(open, nowMs);
    const notAfterMs = Math.min(expiresAtMs, nowMs + authority.leafLifeMs);
    const times = { notBeforeMs: nowMs - BACKDATE_MS, notAfterMs };
    const pem = await this.#sign({ ...leaf, ...times, type: "leaf", by });
    return pem + by.cert + chainOf(authority);
  }

  #pair({ authority, secrets }: OpenAuthority, nowMs: number): Promise<SigningPair> {
    const { trustDomain, generation, leafLifeMs } = authority;
    const root = activeRoot(authority);
    const wanted = `${root.pin} ${generation}`;
    const ageMs = nowMs - (this.#current?.madeAtMs ?? 0);
    if (this.#current?.key === wanted && ageMs >= 0 && ageMs < leafLifeMs)
      return this.#current.pair;
    const key = newKey();
    const pair = this.#sign({
      ...{ type: "issuer", trustDomain, publicKey: publicKeyOf(key) },
      by: { cert: root.cert, key: secrets.rootKey },
      commonName: `issuer ${newTokenId()}${markOf(root)}`,
      notBeforeMs: nowMs - BACKDATE_MS,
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
