import { randomBytes } from "node:crypto";
import { generatePrivateKey, publicKeyOf } from "../../../identity/tls/keys.ts";
import { signCertificate } from "../../control-plane/identity/io/certificates/x509-signer.ts";

const DAY_MS = 86_400_000;

/** Generates a Secret's data: a password, and a ten-year certificate from a CA whose key is discarded. */
export async function newCredentials(host: string, nowMs: number): Promise<Record<string, string>> {
  const [caKey, key] = [generatePrivateKey(), generatePrivateKey()];
  const life = { notBeforeMs: nowMs - DAY_MS, notAfterMs: nowMs + 3_650 * DAY_MS };
  const ca = await signCertificate({
    type: "root",
    by: { cert: "", key: caKey },
    publicKey: publicKeyOf(caKey),
    ...life,
    commonName: "chart CA",
    trustDomain: "chart",
  });
  const cert = await signCertificate({
    type: "leaf",
    by: { cert: ca, key: caKey },
    publicKey: publicKeyOf(key),
    ...life,
    id: "spiffe://chart/server",
    holder: "chart",
    services: [],
    hosts: [host],
  });
  // The password starts with a letter, so that NATS cannot parse it as a number.
  const password = `w${randomBytes(24).toString("hex")}`;
  const texts = { "ca.crt": ca, "tls.crt": cert, "tls.key": key, password };
  return Object.fromEntries(Object.entries(texts).map(([name, text]) => [name, btoa(text)]));
}
