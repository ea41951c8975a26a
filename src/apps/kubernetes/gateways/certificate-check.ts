import { MeshError } from "../../../shared/core/mesh-error.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { checkCertificatePair } from "../../../shared/tls/certificate-checks.ts";
import type { CertificateCheck } from "./core/listeners.ts";
import { keyOf, type Secret } from "./core/objects.ts";

/**
 * Creates a check that validates a TLS Secret as a gateway does at startup, so that a bad Secret cannot stop a gateway
 * from starting. A valid result is cached until the certificate expires.
 */
export function createCertificateCheck(clock: Clock): CertificateCheck {
  const goodUntilMs = new WeakMap<Secret, number>();
  return (secret) => {
    const wallMs = clock.wallMs();
    if (wallMs < (goodUntilMs.get(secret) ?? 0)) return undefined;
    const text = (name: string) => Buffer.from(secret.data?.[name] ?? "", "base64").toString();
    const pair = { cert: text("tls.crt"), key: text("tls.key") };
    const of = `of the Secret ${keyOf(secret)}`;
    try {
      goodUntilMs.set(
        secret,
        checkCertificatePair(pair, `tls.crt ${of}`, `tls.key ${of}`, wallMs).expiresAtMs,
      );
      return undefined;
    } catch (error) {
      if (error instanceof MeshError) return error.message;
      throw error;
    }
  };
}
