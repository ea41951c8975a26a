/**
 * An inbound port keeps the roots of all regions in one trust store. OpenSSL selects an issuer there by name and key
 * identifier, prefers it to the peer's chain, and tries no other if the signature is wrong. A root that resembles another
 * CA would therefore lock out the callers of that CA.
 */
import type { X509Certificate } from "node:crypto";
import { certificatesIn, publicKeyOf } from "../../../../../identity/tls/keys.ts";
import { MeshError } from "../../../../../shared/core/mesh-error.ts";
import { quoteUntrusted } from "../../../../../shared/core/text.ts";
import { type Authority, type JoinedRegion, trustedRoots, trustOf } from "../../core/authority.ts";
import { keyIdentifierOf } from "./key-identifier.ts";

/** Matches `nameOf` for the intermediate CA of any replica. These CAs exist only in memory, so their names are reserved. */
const ISSUER_NAME = /^cn=issuer[0-9a-f]{10}.*\no=weir$/s;

type Candidate = Pick<JoinedRegion, "name" | "trustDomain" | "roots">;

/** @returns the roots of a region that this cluster can trust, and the reason if any root is left out */
export function admitRoots(
  authority: Authority,
  region: Candidate,
): { readonly roots: string; readonly conflict: string | undefined } {
  const all = certificatesIn(region.roots);
  const conflicts = all.map(
    (root) => whyShared(authority, region, root) ?? whyAmbiguous(authority, region, root),
  );
  const conflict = conflicts.find(Boolean);
  return {
    conflict,
    roots: conflict ? all.filter((_, i) => !conflicts[i]).join("") : region.roots,
  };
}

/** @throws MeshError INVALID_ARGUMENT unless this cluster can trust all roots of the region */
export function checkDistinct(authority: Authority, region: Candidate): void {
  const { conflict } = admitRoots(authority, region);
  if (conflict !== undefined) throw new MeshError("INVALID_ARGUMENT", conflict);
}

/** Certificates identify a region by root and trust domain, so that pair must be unique. */
function whyShared(
  authority: Authority,
  { name, trustDomain }: Candidate,
  root: X509Certificate,
): string | undefined {
  const isSame = (other: Omit<Candidate, "name">): boolean =>
    other.trustDomain === trustDomain &&
    certificatesIn(other.roots).some((one) => haveSameKey(one, root));
  const fix = "give each cluster its own root, or its own `weir init --trust-domain`";
  if (isSame(trustOf(authority)))
    return `both clusters have the same root certificate and the trust domain ${trustDomain}; ${fix}`;
  const twin = authority.regions?.find((one) => one.name !== name && isSame(one));
  return (
    twin &&
    `a cluster with the same root certificate and trust domain has already joined as ${twin.name}; run \`weir delete region ${twin.name}\` first, or ${fix}`
  );
}

function whyAmbiguous(
  authority: Authority,
  { name }: Candidate,
  root: X509Certificate,
): string | undefined {
  const explain = (other: string): string =>
    `TLS cannot distinguish the root ${quoteUntrusted(root.subject?.replaceAll("\n", ", ") ?? "")} of ${name} from ${other}; give one of them another subject name with \`weir ca rotate\`, and finish that rotation`;
  if (ISSUER_NAME.test(nameOf(root))) return explain("the intermediate CA of a replica");
  const isHidden = (ca: X509Certificate): boolean => resembles(root, ca) || isWrongIssuer(root, ca);
  const local = trustedRoots(authority).map(({ chain, cross, anchor }) => chain + cross + anchor);
  if (certificatesIn(local.join("")).some(isHidden))
    return explain("a CA of the cluster that it joins");
  const other = authority.regions?.find(
    (one) => one.name !== name && certificatesIn(one.roots).some(isHidden),
  );
  return other && explain(`the root of ${other.name}`);
}

function resembles(root: X509Certificate, ca: X509Certificate): boolean {
  if (nameOf(root) !== nameOf(ca) || haveSameKey(root, ca)) return false;
  const [first, second] = [root, ca].map(keyIdentifierOf);
  return !first || !second || first === second;
}

/** Distinct key identifiers do not help an intermediate CA that refers to its issuer only by name. */
function isWrongIssuer(root: X509Certificate, ca: X509Certificate): boolean {
  return ca.checkIssued(root) && !ca.verify(root.publicKey) && !ca.verify(ca.publicKey);
}

function haveSameKey(first: X509Certificate, second: X509Certificate): boolean {
  return publicKeyOf(String(first)) === publicKeyOf(String(second));
}

/** Equal for all names that OpenSSL treats as equal. OpenSSL ignores case and extra whitespace, which Node may escape. */
function nameOf({ subject = "" }: X509Certificate): string {
  return subject
    .toLowerCase()
    .replace(/\\0[9a-d]|[\\ ]/g, "")
    .split(/[\n+]/)
    .sort()
    .join("\n");
}
