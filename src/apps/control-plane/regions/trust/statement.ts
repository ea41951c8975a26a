/** A statement carries one region's roots and revocations to another region. The sender's active root signs it. */
import { z } from "zod";
import {
  certificatesIn,
  isSignedBy,
  publicKeyOf,
  sha256Base64Url,
  signText,
} from "../../../../identity/tls/keys.ts";
import { rootChainFromPin, rootFingerprint } from "../../../../identity/tls/root-succession.ts";
import { MeshError } from "../../../../shared/core/mesh-error.ts";
import { MAX_SPEC_BYTES } from "../../../../shared/core/resource.ts";
import type { RootCertificateLink } from "../../../../shared/core/trust.ts";
import {
  type Authority,
  type JoinedRegion,
  MAX_ROOTS,
  trustOf,
} from "../../identity/core/authority.ts";
import type { UnlockedAuthority } from "../../identity/io/state/sealed-secrets.ts";
import { regionAddress } from "../region-kind.ts";

const PURPOSE = "region statement";

const schema = z.object({
  id: z.string(),
  clusterId: z.string().max(64),
  trustDomain: z.string().regex(/^[\w.-]{1,255}$/),
  version: z.number(),
  succession: z
    .array(z.object({ cert: z.string(), anchor: z.string(), succession: z.string() }))
    .max(MAX_ROOTS),
  roots: z.string().refine(isRootBundle),
  revoked: z.array(z.string().regex(/^[\w.-]{1,128}$/)),
  relay: regionAddress.optional(),
  relayVersion: z.number(),
  isCompromised: z.boolean(),
});

/**
 * Node follows issuers through the trusted certificates until one is self-issued, so a cycle would hang an agent.
 * OpenSSL ignores a root's own signature, so an altered copy of another region's root could replace the original.
 */
function isRootBundle(pem: string): boolean {
  const roots = certificatesIn(pem);
  return (
    roots.length > 0 &&
    roots.length <= MAX_ROOTS &&
    roots.every((one) => one.ca && one.checkIssued(one) && one.verify(one.publicKey))
  );
}

export type Statement = Omit<JoinedRegion, "name" | "state" | "ownAddresses" | "requestId"> & {
  readonly isCompromised: boolean;
};

/** The part of a statement that depends on its receiver. */
export type LinkTerms = Pick<Statement, "id" | "relay" | "relayVersion" | "isCompromised">;

export function successionOf({ roots }: Authority): RootCertificateLink[] {
  return roots.map(({ cert, anchor, succession }) => ({ cert, anchor, succession }));
}

/** Returns the signature, a space, and JSON. */
export function signStatement({ authority, secrets }: UnlockedAuthority, terms: LinkTerms): string {
  const { trustDomain, version, roots, revoked } = trustOf(authority);
  const succession = successionOf(authority);
  const body = JSON.stringify({
    ...terms,
    clusterId: authority.id,
    trustDomain,
    version,
    succession,
    roots,
    revoked,
  });
  return `${signText(secrets.rootKey, PURPOSE, body)} ${body}`;
}

/**
 * @param link the link's id, and the sender's last known root. Without a pin, an invitation must vouch for the sender.
 * @throws MeshError UNAUTHENTICATED unless the pinned root or a successor has signed the statement for this link
 */
export function verifyStatement(
  text: string,
  link: { readonly id: string; readonly pin?: string },
): Statement {
  const statement = text.length <= MAX_SPEC_BYTES ? parseVerified(text, link.pin) : undefined;
  if (statement?.id === link.id) return statement;
  throw new MeshError(
    "UNAUTHENTICATED",
    "the region's trust data is malformed, or not signed by its known root or a successor",
  );
}

function parseVerified(text: string, knownPin: string | undefined): Statement | undefined {
  const at = text.indexOf(" ");
  const [signature, body] = [text.slice(0, at), text.slice(at + 1)];
  try {
    const { succession, ...content } = schema.parse(JSON.parse(body));
    const chain = knownPin === undefined ? succession : rootChainFromPin(succession, knownPin);
    const active = chain?.at(-1);
    if (active === undefined || !isSignedBy(active.cert, PURPOSE, body, signature))
      return undefined;
    return { ...content, pin: rootFingerprint(active), publicKey: publicKeyOf(active.cert) };
  } catch {
    return undefined;
  }
}

/** Hashes the content of a statement. Versions are left out, because storing a statement raises the receiver's version. */
export function digestOf({
  pin,
  roots,
  revoked,
  relay,
}: Pick<Statement, "pin" | "roots" | "revoked" | "relay">): string {
  return sha256Base64Url(JSON.stringify([pin, roots, revoked, relay]));
}
