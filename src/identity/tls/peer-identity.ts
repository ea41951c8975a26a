import type { X509Certificate } from "node:crypto";
import type { ServiceKey } from "../../shared/core/names.ts";
import { parseSpiffeId } from "../../shared/core/spiffe-id.ts";
import { type ClusterTrust, isRevoked } from "../../shared/core/trust.ts";

export interface PeerIdentity {
  /** The SPIFFE ID. */
  readonly id: string;
  /** The id of the member to which the certificate was issued (the subject's CN). Renewals keep it. */
  readonly holder: string;
  /** All services that the holder joined for, as the subject's OUs. */
  readonly services: readonly ServiceKey[];
  readonly expiresAtMs: number;
}

/** Reads a leaf certificate without verifying it. @returns `undefined` unless its only URI is a mesh SPIFFE ID */
export function identityInCertificate(leaf: X509Certificate): PeerIdentity | undefined {
  const alternatives = leaf.subjectAltName ?? "";
  // Node quotes names that contain the separator. Only a forged certificate has such a name.
  const names = alternatives.includes('"') ? [] : alternatives.split(", ");
  const uris = names.filter((name) => name.startsWith("URI:"));
  const id = uris.length === 1 ? (uris[0] ?? "").slice("URI:".length) : "";
  if (leaf.ca || parseSpiffeId(id) === undefined) return undefined;
  const subject = (leaf.subject ?? "").split("\n");
  const values = (type: string): string[] =>
    subject.filter((line) => line.startsWith(`${type}=`)).map((line) => line.slice(3));
  return {
    id,
    holder: values("CN")[0] ?? "",
    services: values("OU") as ServiceKey[],
    expiresAtMs: Date.parse(leaf.validTo),
  };
}

/**
 * Checks the trust domain, revocation and expiry of a verified peer, at the handshake and repeatedly later.
 * @returns the reason for rejecting the peer, with the remedy; `undefined` if the peer is trusted
 */
export function whyDistrusted(
  peer: PeerIdentity,
  trust: Pick<ClusterTrust, "trustDomain" | "revoked">,
  nowMs: number,
): string | undefined {
  if (parseSpiffeId(peer.id)?.trustDomain !== trust.trustDomain)
    return `${peer.id} is not of the trust domain ${trust.trustDomain}; join this cluster with a token of it`;
  if (isRevoked(trust, peer.holder))
    return `the certificate of ${peer.id} (holder ${peer.holder}) was revoked; join again with a new token`;
  if (peer.expiresAtMs > nowMs) return undefined;
  const when = new Date(peer.expiresAtMs).toISOString();
  return `the certificate of ${peer.id} expired at ${when}; its agent renews it once it reaches the control plane`;
}
