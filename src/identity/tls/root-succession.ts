import type { RootCertificateLink } from "../../shared/core/trust.ts";
import { isSignedBy, sha256Base64Url } from "./keys.ts";

export const SUCCESSION_SIGNATURE_PURPOSE = "succession";

export function rootFingerprint({
  cert,
  anchor,
}: Pick<RootCertificateLink, "cert" | "anchor">): string {
  return sha256Base64Url(cert + anchor);
}

/**
 * Returns the pinned root and its successors. Ignores expiry, so that a member can catch up after any rotation.
 * @returns `undefined` if no root has that pin, or a successor is not signed by its predecessor
 */
export function rootChainFromPin<Link extends RootCertificateLink>(
  roots: readonly Link[],
  pin: string,
): readonly Link[] | undefined {
  const at = roots.findIndex((root) => rootFingerprint(root) === pin);
  if (at < 0) return undefined;
  const since = roots.slice(at);
  const isSigned = (root: Link, i: number): boolean =>
    i === 0 ||
    isSignedBy(
      since[i - 1]?.cert ?? "",
      SUCCESSION_SIGNATURE_PURPOSE,
      rootFingerprint(root),
      root.succession,
    );
  return since.every(isSigned) ? since : undefined;
}
