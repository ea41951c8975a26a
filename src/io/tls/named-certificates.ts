import { X509Certificate } from "node:crypto";
import { createSecureContext, type SecureContext } from "node:tls";
import type { ServerCertificate, ServerCertificates } from "../../ports/certificates.ts";

const parsed = new WeakMap<ServerCertificate, { leaf: X509Certificate; context: SecureContext }>();

/** The current certificate for the name that a client asks for; one for exactly that name comes before a wildcard. */
export function contextForName(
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
  if (!/^[\w-][\w.-]*$/.test(name)) return undefined;
  const matching = (wildcards: boolean) =>
    candidates.find(({ leaf }) => leaf.checkHost(name, { wildcards }) !== undefined);
  return (matching(false) ?? matching(true))?.context;
}
