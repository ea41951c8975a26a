import { MeshError } from "../../../../shared/core/mesh-error.ts";
import { quoteUntrusted } from "../../../../shared/core/text.ts";
import { isRevoked } from "../../../../shared/core/trust.ts";
import { invalidArgument } from "../../../../shared/core/violations.ts";
import { type Authority, type Holder, type TokenRecord, withNameRevoked } from "./authority.ts";
import { holdersOf, revokedHoldersOf } from "./holders.ts";
import { withTokensDeleted } from "./refusals.ts";
import { idsOfHolder, isUsedUp, spiffeIdsOfGrant } from "./tokens.ts";

const HOLDER = /^(k8s-)?[0-9a-f]{10}(\.[0-9a-f]{16})?$/;
const NAMED = /^(operator|reader|replica|service|machine)\/([\w./-]{1,255})$/;

/** The targets of a revocation, and the related credentials. */
export interface RevocationPlan {
  /** The holders and token ids to revoke. */
  readonly names: readonly string[];
  /** The SPIFFE IDs of the targets, where known. */
  readonly ids: readonly string[];
  /** Still-valid tokens that the targets joined with, or created directly or through other identities. */
  readonly tokens: readonly TokenRecord[];
  /** Those of `tokens` that the targets created themselves. They end with every revocation. */
  readonly created: readonly TokenRecord[];
  /** The holders that joined with a token created by a revocation target. */
  readonly holders: readonly Holder[];
  /** The ids of the join tokens that a revocation target created and that someone has already used to join. */
  readonly issued: readonly string[];
}

/** @throws MeshError INVALID_ARGUMENT, RESOURCE_NOT_FOUND */
export function planRevocation(authority: Authority, name: string, nowMs: number): RevocationPlan {
  const [, kind, rest = ""] = NAMED.exec(name) ?? [];
  if (kind === undefined && !HOLDER.test(name)) {
    const description =
      "must be a token's id of `weir token list`, a holder of `weir holders`, or operator/NAME, reader/NAME, replica/ID, service/NAMESPACE/NAME or machine/HOST";
    throw invalidArgument([{ field: "name", description }]);
  }
  const all = holdersOf(authority);
  const revoked = kind === undefined ? [name] : namesFor(authority, kind, rest);
  const isMeant = (holder: string): boolean => isRevoked({ revoked }, holder);
  const recorded = [...all, ...revokedHoldersOf(authority)].filter(({ holder }) => isMeant(holder));
  const known = [...recorded, ...authority.tokens.filter(({ id }) => isMeant(id))];
  const found = known.flatMap((one) => spiffeIdsOfGrant(authority.trustDomain, one));
  const ids = [...new Set(found.length > 0 ? found : idsOfHolder(authority, name))];
  // Holders may share a name, so match the creator by name only for an operator, or if no creator chain exists.
  const isIssued = ({ createdBy, makers }: Pick<TokenRecord, "createdBy" | "makers">): boolean =>
    makers?.some(isMeant) === true ||
    ((makers === undefined || kind === "operator") && ids.includes(createdBy));
  const others = authority.tokens.filter(({ id }) => !isMeant(id));
  const holders = all.filter((one) => !isMeant(one.holder) && isIssued(one));
  const used = others.filter((one) => isIssued(one) && one.used > 0).map(({ id }) => id);
  const tokens = others
    .filter((one) => one.expiresAtMs > nowMs && !isUsedUp(one))
    .filter((one) => isIssued(one) || revoked.map(tokenIdOf).includes(one.id));
  const issued = [...new Set([...used, ...holders.map(({ holder }) => tokenIdOf(holder))])];
  // The chain ends with the creator. An identity that joined earlier keeps its access, and so do its own tokens.
  const created = tokens.filter(({ createdBy, makers }) =>
    isIssued({ createdBy, ...(makers && { makers: makers.slice(-1) }) }),
  );
  return { names: revoked, ids, tokens, created, holders, issued };
}

function namesFor(authority: Authority, kind: string, name: string): string[] {
  const isIt = ({ role, names }: TokenRecord | Holder): boolean =>
    role === kind && names.includes(name);
  const holders = [...holdersOf(authority), ...revokedHoldersOf(authority)]
    .filter((one) => (kind === "machine" ? one.machine === name : isIt(one)))
    .map(({ holder }) => holder);
  // Revoke whole tokens to cover unrecorded holders. Replicas choose their own names, so revoke them individually.
  const names =
    kind === "machine" || kind === "replica"
      ? holders
      : [...holders.map(tokenIdOf), ...authority.tokens.filter(isIt).map(({ id }) => id)];
  if (names.length > 0) return [...new Set(names)];
  const message = `no holder or token of ${quoteUntrusted(`${kind}/${name}`)} is on record; \`weir holders\` lists those that are`;
  throw new MeshError("RESOURCE_NOT_FOUND", message);
}

function tokenIdOf(holder: string): string {
  return holder.split(".")[0] ?? "";
}

/** @param isAll also invalidates the other related tokens, and the holders @throws MeshError */
export function withRevocation(
  authority: Authority,
  { names, issued, tokens, created }: RevocationPlan,
  isAll: boolean,
  nowMs: number,
): Authority {
  let next = authority;
  for (const name of isAll ? [...names, ...issued] : names)
    next = withNameRevoked(next, name, nowMs);
  const ended = (isAll ? tokens : created).map(({ id: name, expiresAtMs: untilMs }) => ({
    name,
    untilMs,
  }));
  return ended.length > 0 ? withTokensDeleted(next, ended) : next;
}
