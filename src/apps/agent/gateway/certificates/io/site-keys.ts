import { X509Certificate } from "node:crypto";
import { z } from "zod";
import { generatePrivateKey, publicKeyOf } from "../../../../../identity/tls/keys.ts";
import { sealText, unsealText } from "../../../../../identity/tls/sealed-text.ts";
import { errorMessage } from "../../../../../shared/core/mesh-error.ts";
import {
  type CheckedCertificatePair,
  checkCertificatePair,
} from "../../../../../shared/tls/certificate-checks.ts";
import type { CertificateKeyOperations, PemCertificatePair } from "../acme.ts";

const pair = z.object({ cert: z.string(), key: z.string() });

/** The private key that decrypts certificates from peers exists only in this process. */
export function createKeyOperations(): CertificateKeyOperations {
  const own = generatePrivateKey();
  return {
    publicKey: publicKeyOf(own),
    newKey: generatePrivateKey,
    normalized: (given) => unlessItFails(() => checked(given)) ?? given,
    lifeOf(given, host) {
      try {
        const { cert, expiresAtMs } = checked(given);
        const leaf = new X509Certificate(cert);
        if (leaf.checkHost(host) === undefined) return `it is not for ${host}`;
        return { validFromMs: leaf.validFromDate.getTime(), expiresAtMs };
      } catch (error) {
        return errorMessage(error);
      }
    },
    seal: ({ cert, key }, to) => unlessItFails(() => sealText(JSON.stringify({ cert, key }), to)),
    open: (sealed) => unlessItFails(() => pair.parse(JSON.parse(unsealText(sealed, own)))),
  };
}

function checked(given: PemCertificatePair): CheckedCertificatePair {
  return checkCertificatePair(given, "the certificate", "its key", undefined);
}

function unlessItFails<Value>(work: () => Value): Value | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}
