import crypto, { type KeyObject } from "node:crypto";
import { syncBuiltinESMExports } from "node:module";
import type { RandomStreams } from "../../../support/determinism/random-streams.ts";
import { patchMember } from "../../breaks.ts";

/** The most common length of a DER-encoded ECDSA P-256 signature. Half of all signatures have it. */
const SIGNATURE_BYTES = 71;

const { createPrivateKey, createPublicKey, sign, verify } = crypto;

/** A cache of deterministic keys, shared by all runs. */
const KEYS: KeyObject[] = [];

/**
 * Derives keys and ids from the seed. Also fixes the signature length, because sizes decide when JetStream is full. The
 * cryptography stays real. Parsed keys are cached, because parsing costs more than signing.
 * @returns a function that undoes the patches
 */
export function seedCrypto(randomOf: RandomStreams): () => void {
  const random = randomOf("crypto");
  let keyCount = 0;
  const [privateOf, publicOf] = [parsedOnce(createPrivateKey), parsedOnce(createPublicKey)];
  const standIns = {
    createPrivateKey: privateOf,
    createPublicKey: publicOf,
    generateKeyPairSync: () => ({ privateKey: keyAt(keyCount++) }),
    randomBytes: (length: number) => Buffer.from(Array.from({ length }, () => random() * 256)),
    sign(hash: string, data: Buffer, key: string): Buffer {
      for (;;) {
        const signature = sign(hash, data, privateOf(key));
        if (signature.length === SIGNATURE_BYTES) return signature;
      }
    },
    verify: (hash: string, data: Buffer, key: string, signature: Buffer) =>
      verify(hash, data, publicOf(key), signature),
  };
  const repairs = [
    patchMember(Math, "random", randomOf("Math.random")),
    ...Object.entries(standIns).map(([name, by]) =>
      patchMember(crypto as unknown as Record<string, unknown>, name, by),
    ),
  ];
  syncBuiltinESMExports();
  return () => {
    for (const repair of repairs) repair();
    syncBuiltinESMExports();
  };
}

type KeyText = string | { readonly key: Buffer; readonly format: "der" };

function parsedOnce(parse: (text: KeyText) => KeyObject): (text: KeyText) => KeyObject {
  const known = new Map<string, KeyObject>();
  return (text) => {
    const name = typeof text === "string" ? text : text.key.toString("base64");
    return known.getOrInsertComputed(name, () => exportedOnce(parse(text)));
  };
}

/** Caches the key's first export. This is safe because Weir exports each kind of key in one format. */
function exportedOnce(key: KeyObject): KeyObject {
  const exported = key.export.bind(key) as (options: object) => unknown;
  let text: unknown;
  return Object.assign(key, { export: (options: object) => (text ??= exported(options)) });
}

function keyAt(index: number): KeyObject {
  if (KEYS[index] !== undefined) return KEYS[index];
  const secret = crypto.createHash("sha256").update(String(index)).digest();
  const curve = crypto.createECDH("prime256v1");
  curve.setPrivateKey(secret);
  const point = curve.getPublicKey();
  const [x, y] = [point.toString("base64url", 1, 33), point.toString("base64url", 33)];
  const key = { kty: "EC", crv: "P-256", d: secret.toString("base64url"), x, y };
  KEYS[index] = exportedOnce(createPrivateKey({ key, format: "jwk" }));
  return KEYS[index];
}
