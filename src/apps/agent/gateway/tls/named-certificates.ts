import { X509Certificate } from "node:crypto";
import { coversHost, narrowestHostFirst } from "../../../../routing/core/request-match.ts";

/** A public port's certificate, parsed once for all handshakes. */
export interface ParsedCertificate {
  readonly cert: string;
  readonly key: string;
  /** The host name or wildcard that the certificate is configured for, if any. */
  readonly host: string | undefined;
  readonly leaf: X509Certificate;
  readonly keyType: string | undefined;
  readonly validFromMs: number;
  readonly expiresAtMs: number;
}

export function parseSiteCertificate(
  { cert, key }: Pick<ParsedCertificate, "cert" | "key">,
  host?: string,
): ParsedCertificate {
  const leaf = new X509Certificate(cert);
  const [validFromMs, expiresAtMs] = [leaf.validFromDate.getTime(), leaf.validToDate.getTime()];
  const keyType = leaf.publicKey.asymmetricKeyType;
  return { cert, key, host, leaf, keyType, validFromMs, expiresAtMs };
}

/**
 * Selects the certificates for a server name: one per key type, so that TLS can pick a type that the client supports.
 * Certificates outside their validity period are a last resort, because the local clock may be wrong.
 * @param name in lower case; `""` if the client sent no name
 */
export function certificatesForSni(
  all: readonly ParsedCertificate[],
  name: string,
  wallMs: number,
): ParsedCertificate[] {
  const isInDate = (one: ParsedCertificate) =>
    one.validFromMs <= wallMs && wallMs < one.expiresAtMs;
  const inDate = all.filter(isInDate);
  const choices = [
    () => certificatesMatchingName(inDate, name),
    () => certificatesMatchingName(all, name),
    () => fallbackCertificates(inDate, name),
    () => fallbackCertificates(all, name),
  ];
  for (const choice of choices) {
    const found = choice();
    if (found.length > 0)
      return found.filter((one) => one === found.find(({ keyType }) => keyType === one.keyType));
  }
  return [];
}

/**
 * Returns the certificates whose `host` covers the name most narrowly. If there are none, returns the certificates that
 * have no `host` and were issued for the name.
 */
export function certificatesMatchingName(
  all: readonly ParsedCertificate[],
  name: string,
): ParsedCertificate[] {
  const covering = all.flatMap(({ host }) => (host && coversHost(host, name) ? host : []));
  const best = covering.sort(narrowestHostFirst)[0];
  const those = all.filter(({ host }) => host === best);
  const named = withName(those, name);
  return named.length > 0 || best === undefined ? named : withSameNames(those);
}

/** Exact names take precedence over wildcards. */
function withName(all: readonly ParsedCertificate[], name: string): ParsedCertificate[] {
  // The name is untrusted input, and `checkHost` throws for some characters outside this pattern.
  if (!/^(\*\.)?[\w-][\w.-]*$/.test(name)) return [];
  const matching = (wildcards: boolean) =>
    all.filter(({ leaf }) => leaf.checkHost(name, { wildcards }) !== undefined);
  const exact = matching(false);
  return exact.length > 0 ? exact : matching(true);
}

function fallbackCertificates(
  all: readonly ParsedCertificate[],
  name: string,
): ParsedCertificate[] {
  const forAny = all.filter(({ host }) => host === undefined);
  return withSameNames(name === "" || forAny.length === 0 ? all : forAny);
}

function withSameNames(all: readonly ParsedCertificate[]): ParsedCertificate[] {
  const names = all[0]?.leaf.subjectAltName;
  return all.filter(({ host, leaf }) => host === all[0]?.host && leaf.subjectAltName === names);
}
