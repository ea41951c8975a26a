import {
  createHash,
  createPublicKey,
  generateKeyPairSync,
  sign,
  verify,
  X509Certificate,
} from "node:crypto";

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/** Generates a P-256 private key, as PKCS #8 PEM. */
export function generatePrivateKey(): string {
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  return String(privateKey.export({ type: "pkcs8", format: "pem" }));
}

/** @param pem a private key or a certificate. @returns its public key, as base64-encoded SPKI DER */
export function publicKeyOf(pem: string): string {
  return createPublicKey(pem).export({ type: "spki", format: "der" }).toString("base64");
}

/** Returns the SHA-256 of a text as 43 base64url characters, which are safe in URLs and shells. */
export function sha256Base64Url(text: string): string {
  return createHash("sha256").update(text).digest("base64url");
}

/** @param purpose is signed with the text, so that the signature cannot be reused for another purpose */
export function signText(key: string, purpose: string, text: string): string {
  return sign("sha256", Buffer.from(`weir ${purpose}\n${text}`), key).toString("base64");
}

/** @param signer the signer's certificate */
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

/** @throws Error if a certificate is malformed */
export function certificatesIn(pem: string): X509Certificate[] {
  return (pem.match(CERTIFICATE) ?? []).map((one) => new X509Certificate(one));
}
