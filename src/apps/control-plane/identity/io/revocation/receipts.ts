import { isSignedBy, signText } from "../../../../../identity/tls/keys.ts";
import type { Authority } from "../../core/authority.ts";
import { type RevocationState, revocationStateOf } from "../../core/refusals.ts";
import type { UnlockedAuthority } from "../state/sealed-secrets.ts";

const PURPOSE = "refusals";

/** The size limit of a receipt: twice the size needed for full lists of revocations and deleted tokens, plus the regions. */
const MAX_CHARACTERS = 256 * 1024;

/** Returns the signed revocation list that members keep: the root's signature, a space, and JSON. */
export function signRevocationList({ authority, secrets }: UnlockedAuthority): string {
  const body = JSON.stringify(revocationStateOf(authority));
  return `${signText(secrets.rootKey, PURPOSE, body)} ${body}`;
}

/** @returns `undefined` unless the revocation list is signed by a root that is not `dead` */
export function verifyRevocationList(
  receipt: string,
  { roots }: Authority,
): RevocationState | undefined {
  const at = receipt.indexOf(" ");
  if (at < 0 || receipt.length > MAX_CHARACTERS) return undefined;
  const [signature, body] = [receipt.slice(0, at), receipt.slice(at + 1)];
  const isSigned = roots.some(
    ({ state, cert }) => state !== "dead" && isSignedBy(cert, PURPOSE, body, signature),
  );
  return isSigned ? (JSON.parse(body) as RevocationState) : undefined;
}
