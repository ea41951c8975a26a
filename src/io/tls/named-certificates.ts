import { X509Certificate } from "node:crypto";
import { createSecureContext, type SecureContext } from "node:tls";
import { coversHost, narrowestHostFirst } from "../../core/routing/request-match.ts";
import type { ServerCertificate, ServerCertificates } from "../../ports/certificates.ts";

const parsed = new WeakMap<ServerCertificate, { leaf: X509Certificate; context: SecureContext }>();

/** A certificate, and the name or wildcard that it is set for, if any. */
interface HostCertificate {
  readonly host: string | undefined;
  readonly certificates: ServerCertificates;
}

/** The certificate for the name that a client asks for: of those with the narrowest `host` that covers it, or else of those without one. */
export function contextForHost(
  all: readonly HostCertificate[],
  name: string,
): SecureContext | undefined {
  const covering = all.flatMap(({ host }) =>
    host && coversHost(host, name.toLowerCase()) ? host : [],
  );
  const best = covering.sort(narrowestHostFirst)[0];
  const those = all.filter(({ host }) => host === best).map((one) => one.certificates);
  return contextForName(those, name);
}

/** One for exactly that name comes before a wildcard, and that before the first. */
function contextForName(
  all: readonly ServerCertificates[],
  name: string,
): SecureContext | undefined {
  const candidates = all.map((one) => {
    const current = one.current();
    const { cert, key } = current;
    const known = parsed.get(current) ?? {
      leaf: new X509Certificate(cert),
      context: createSecureContext({ cert, key }),
    };
    parsed.set(current, known);
    return known;
  });
  // `checkHost` throws for some other characters, and clients choose the name.
  if (!/^[\w-][\w.-]*$/.test(name)) return candidates[0]?.context;
  const matching = (wildcards: boolean) =>
    candidates.find(({ leaf }) => leaf.checkHost(name, { wildcards }) !== undefined);
  return (matching(false) ?? matching(true) ?? candidates[0])?.context;
}
