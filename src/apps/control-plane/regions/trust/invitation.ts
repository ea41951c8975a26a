/** An invitation is a token of the CA, so it expires, and can be listed, deleted and revoked, like a join token. */
import {
  type JoinToken,
  joinTokenText,
  parseJoinToken,
} from "../../../../identity/core/token-text.ts";
import { sha256Base64Url } from "../../../../identity/tls/keys.ts";
import { MeshError } from "../../../../shared/core/mesh-error.ts";
import type { Principal } from "../../../../shared/listener/authorizer.ts";
import {
  type Authority,
  activeRoot,
  expiryCheckTimeMs,
  type TokenRecord,
} from "../../identity/core/authority.ts";
import { creatorChainFor } from "../../identity/core/holders.ts";
import { isUsedUp } from "../../identity/core/tokens.ts";
import { mintToken } from "../../identity/io/api/administration.ts";

const PREFIX = "weir-region-";
const JOIN_PREFIX = "weir-join-";

type Invitation = NonNullable<TokenRecord["invitation"]>;

/** No release accepts a token with such a hash as a join token or bearer token. */
function hashOf(secret: string): string {
  return `region:${sha256Base64Url(secret)}`;
}

/** @throws MeshError INVALID_ARGUMENT */
export function mintInvitation(
  authority: Authority,
  invitation: Invitation,
  options: {
    readonly caller: Principal;
    readonly addresses: readonly string[];
    readonly ttlMs: number | undefined;
    readonly wallMs: number;
  },
): { readonly record: TokenRecord; readonly text: string } {
  const { caller, addresses, ttlMs, wallMs } = options;
  const makers = caller.holder === undefined ? [] : creatorChainFor(authority, caller.holder);
  const grant = { role: "reader", names: [invitation.region], isBearer: false, uses: 1, ttlMs };
  const { token, secret } = mintToken(grant, { createdBy: caller.name, makers }, wallMs);
  const text = joinTokenText({ id: token.id, secret, pin: activeRoot(authority).pin, addresses });
  return {
    record: { ...token, names: [], secretHash: hashOf(secret), invitation },
    text: text.replace(JOIN_PREFIX, PREFIX),
  };
}

/** @throws MeshError INVALID_ARGUMENT */
export function readInvitation(text: string): JoinToken {
  const token = text.trim().startsWith(PREFIX) && parseJoinToken(text.replace(PREFIX, JOIN_PREFIX));
  if (token) return token;
  const problem = text.trim().startsWith(JOIN_PREFIX)
    ? "this token adds a member to a cluster, and cannot connect a region"
    : "the token, which follows the region's name, is not a complete invitation";
  throw new MeshError(
    "INVALID_ARGUMENT",
    `${problem}; in the other region, \`weir region invite NAME\` prints a token that begins with ${PREFIX}1`,
  );
}

/** @throws MeshError UNAUTHENTICATED unless the invitation is unused and valid */
export function findInvitation(
  authority: Authority,
  { id, secret }: Pick<JoinToken, "id" | "secret">,
  wallMs: number,
): Invitation {
  const token = authority.tokens.find((one) => one.id === id);
  if (token?.invitation === undefined || token.secretHash !== hashOf(secret))
    throw invitationError("is not known: it is mistyped, or was replaced or deleted");
  if (isUsedUp(token)) throw invitationError("was already used");
  if (token.expiresAtMs <= expiryCheckTimeMs(authority, wallMs))
    throw invitationError("has expired");
  return token.invitation;
}

export function invitationError(problem: string): MeshError {
  return new MeshError(
    "UNAUTHENTICATED",
    `the token ${problem}; create another with \`weir region invite NAME\` in the inviting region`,
  );
}
