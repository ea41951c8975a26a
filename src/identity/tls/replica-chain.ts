import type { X509Certificate } from "node:crypto";
import { CONTROL_PLANE_NAME } from "../../shared/core/trust.ts";
import { certificatesIn } from "./keys.ts";

/** The subject of a root that Weir has generated. Only replicas have its key, and they issue no constrained certificates. */
const GENERATED_ROOT = /^O=weir\nCN=root \w+$/;

/**
 * Whether a server's certificate is a replica's, under a root that Weir has generated. Only a TLS handshake can verify other
 * chains, because a team's own root may have further CAs, with constraints that this function does not know.
 * @param anchors the trusted roots as PEM
 */
export function isPlainReplicaChain(
  leaf: X509Certificate,
  anchors: string,
  wallMs: number,
): boolean {
  const isCurrent = ({ validFrom, validTo }: X509Certificate): boolean =>
    Date.parse(validFrom) <= wallMs && wallMs < Date.parse(validTo);
  const signs = (issuer: X509Certificate, signed: X509Certificate): boolean =>
    issuer.ca && isCurrent(issuer) && signed.checkIssued(issuer) && signed.verify(issuer.publicKey);
  const issuing = leaf.issuerCertificate;
  return (
    issuing !== undefined &&
    leaf.checkHost(CONTROL_PLANE_NAME, { subject: "never", wildcards: false }) !== undefined &&
    isCurrent(leaf) &&
    signs(issuing, leaf) &&
    certificatesIn(anchors).some(
      (root) => GENERATED_ROOT.test(root.subject) && signs(root, issuing),
    )
  );
}
