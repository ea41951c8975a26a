import { createECDH, createHash, createHmac, createPrivateKey, hkdfSync } from "node:crypto";
import { publicKeyOf } from "../../../../../identity/tls/keys.ts";
import { newTokenId } from "../enrolment/names.ts";
import type { CaSecrets } from "../state/sealed-secrets.ts";

/** Derives the key of a replica's NATS server, so that a restore needs only `replica-key.pem`. */
export function natsKeyOf(replicaKey: string): string {
  const { d = "" } = createPrivateKey(replicaKey).export({ format: "jwk" });
  return derivedKey(d, "weir nats server");
}

/** Returns the hash of the NATS server's public key, in the format of nats-server's `pinned_certs`. */
export function natsPinOf(replicaKey: string): string {
  const spki = Buffer.from(publicKeyOf(natsKeyOf(replicaKey)), "base64");
  return createHash("sha256").update(spki).digest("hex");
}

/** Derives the key of the CA that only NATS trusts. It never rotates, because rotations are distributed over NATS. */
export function natsCaKeyOf({ storeKey }: CaSecrets): string {
  return derivedKey(storeKey, "weir nats ca");
}

export function natsPasswordOf({ storeKey }: CaSecrets): string {
  return createHmac("sha256", storeKey).update("weir nats password").digest("hex");
}

export function newNatsMemberName(): string {
  return `weir-${newTokenId()}`;
}

/** Derives a P-256 private key, as PKCS #8 PEM. */
function derivedKey(secret: string, purpose: string): string {
  const scalar = Buffer.from(hkdfSync("sha256", secret, "", purpose, 32));
  // Keep the scalar below the order of the curve.
  scalar.writeUInt8(scalar.readUInt8(0) & 0x7f, 0);
  const pair = createECDH("prime256v1");
  pair.setPrivateKey(scalar);
  const point = pair.getPublicKey();
  const key = {
    kty: "EC",
    crv: "P-256",
    d: scalar.toString("base64url"),
    x: point.toString("base64url", 1, 33),
    y: point.toString("base64url", 33),
  };
  return String(createPrivateKey({ key, format: "jwk" }).export({ type: "pkcs8", format: "pem" }));
}
