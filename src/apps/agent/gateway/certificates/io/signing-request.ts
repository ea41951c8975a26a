import { createPrivateKey, createPublicKey } from "node:crypto";
import { x509 } from "../../../../../identity/tls/x509.ts";

const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };

/** Source: RFC 5280, appendix A.1. */
const MAX_COMMON_NAME_LENGTH = 64;

/** Creates the certificate signing request for a host, as base64url of DER. @param key a P-256 key in PEM */
export async function createSigningRequest(host: string, key: string): Promise<string> {
  const pkcs8 = createPrivateKey(key).export({ type: "pkcs8", format: "der" });
  const spki = createPublicKey(key).export({ type: "spki", format: "der" });
  const hasSubject = host.length <= MAX_COMMON_NAME_LENGTH;
  const request = await x509.Pkcs10CertificateRequestGenerator.create({
    name: hasSubject ? [{ CN: [host] }] : [],
    keys: {
      privateKey: await crypto.subtle.importKey("pkcs8", pkcs8, ALGORITHM, false, ["sign"]),
      publicKey: await crypto.subtle.importKey("spki", spki, ALGORITHM, true, ["verify"]),
    },
    signingAlgorithm: ALGORITHM,
    extensions: [
      new x509.SubjectAlternativeNameExtension([{ type: "dns", value: host }], !hasSubject),
    ],
  });
  return Buffer.from(request.rawData).toString("base64url");
}
