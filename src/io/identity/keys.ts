import {
  createHash,
  createPublicKey,
  generateKeyPairSync,
  sign,
  verify,
  X509Certificate,
} from "node:crypto";

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/** A private key of P-256, as PEM of PKCS #8. */
export function newKey(): string {
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  return String(privateKey.export({ type: "pkcs8", format: "pem" }));
}

/** @param pem a private key or a certificate. @returns SPKI, as base64 of DER */
export function publicKeyOf(pem: string): string {
  return createPublicKey(pem).export({ type: "spki", format: "der" }).toString("base64");
}

/** SHA-256, in 43 characters that URLs and shells leave alone. */
export function digestOf(text: string): string {
  return createHash("sha256").update(text).digest("base64url");
}

/** @param purpose keeps a signature from being used for anything else */
export function signText(key: string, purpose: string, text: string): string {
  return sign("sha256", Buffer.from(`weir ${purpose}\n${text}`), key).toString("base64");
}

/** @param signer its certificate */
export function isSignedBy(
  signer: string,
  purpose: string,
  text: string,
  signature: string,
): boolean {
  const data = Buffer.from(`weir ${purpose}\n${text}`);
  try {
    return verify("sha256", data, signer, Buffer.from(signature, "base64"));
  } catch {
    return false;
  }
}

/** @throws Error when one of them is damaged */
export function certificatesIn(pem: string): X509Certificate[] {
  return (pem.match(CERTIFICATE) ?? []).map((one) => new X509Certificate(one));
}
