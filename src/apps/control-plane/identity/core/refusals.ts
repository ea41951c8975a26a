import { isRevoked } from "../../../../shared/core/trust.ts";
import {
  type Authority,
  type BlockedName,
  regionDeletionName,
  withoutRegions,
} from "./authority.ts";
import { mergeRegionRevocations, type RegionRevocations } from "./joined-regions.ts";

/** The maximum number of deleted tokens on record. Beyond it, the earliest to expire are dropped. */
const MAX_DELETED = 200;

/** The revocations and restrictions of a CA state. They only grow, so they can be merged in any order. */
export interface RevocationState
  extends Pick<Authority, "id" | "trustVersion" | "generation" | "revoked" | "recoveredAtMs"> {
  readonly deleted: readonly BlockedName[];
  /** When the cluster became strict, or 0 in permissive mode. */
  readonly strictSinceMs: number;
  readonly regions?: readonly RegionRevocations[];
}

export function revocationStateOf(authority: Authority): RevocationState {
  const { id, trustVersion, generation, revoked, deleted = [], mode, recoveredAtMs } = authority;
  const strictSinceMs = mode === "strict" ? (authority.strictSinceMs ?? 0) : 0;
  const regions = authority.regions?.map(({ id, state, version, revoked }) => ({
    id,
    state,
    version,
    revoked,
  }));
  return {
    id,
    trustVersion,
    generation,
    revoked,
    deleted,
    strictSinceMs,
    ...(recoveredAtMs && { recoveredAtMs }),
    ...(regions && { regions }),
  };
}

/** Deletes tokens permanently. Holders that joined with the tokens stay valid. */
export function withTokensDeleted(authority: Authority, ended: readonly BlockedName[]): Authority {
  const deleted = [...(authority.deleted ?? []), ...ended]
    .sort((a, b) => b.untilMs - a.untilMs || (a.name < b.name ? -1 : 1))
    .slice(0, MAX_DELETED);
  const tokens = authority.tokens.filter(({ id }) => !ended.some(({ name }) => name === id));
  const rest = withoutRegions(authority, (one) =>
    ended.some(({ name }) => name === regionDeletionName(one)),
  );
  return { ...rest, tokens, deleted };
}

/** Merges another state's unexpired revocations and restrictions. @returns `authority` itself if nothing is new */
export function mergeRevocationState(authority: Authority, other: RevocationState): Authority {
  if (other.id !== authority.id) return authority;
  const overMs = authority.passedMs ?? 0;
  const missing = (
    theirs: readonly BlockedName[],
    own: readonly BlockedName[] = [],
  ): BlockedName[] => {
    const known = new Set(own.map(({ name }) => name));
    return theirs.filter(({ name, untilMs }) => untilMs > overMs && !known.has(name));
  };
  let next = mergeRegionRevocations(authority, other.regions);
  const revoked = missing(applicableRevocations(authority, other), authority.revoked);
  if (revoked.length > 0) next = withLostRevocations(next, revoked);
  // When the deletion list is full, record a deletion only if the token exists again after a restore.
  const deleted = missing(other.deleted, authority.deleted).filter(
    ({ name }) =>
      (next.deleted?.length ?? 0) < MAX_DELETED ||
      next.tokens.some(({ id }) => id === name) ||
      next.regions?.some((one) => regionDeletionName(one) === name),
  );
  if (deleted.length > 0) next = withTokensDeleted(next, deleted);
  if (other.strictSinceMs > (authority.strictSinceMs ?? 0))
    next = { ...next, mode: "strict", strictSinceMs: other.strictSinceMs };
  return other.generation > next.generation ? { ...next, generation: other.generation } : next;
}

/** Returns the revocations in `other`, except those of current replicas if `other` predates the last rebuild. */
function applicableRevocations(
  authority: Authority,
  other: RevocationState,
): readonly BlockedName[] {
  if ((other.recoveredAtMs ?? 0) >= (authority.recoveredAtMs ?? 0)) return other.revoked;
  return other.revoked.filter(
    ({ name }) => !authority.replicas.some(({ holder }) => isRevoked({ revoked: [name] }, holder)),
  );
}

function withLostRevocations(authority: Authority, lost: readonly BlockedName[]): Authority {
  const names = { revoked: lost.map(({ name }) => name) };
  const replicas = authority.replicas.filter(({ holder }) => !isRevoked(names, holder));
  return {
    ...withoutRegions(authority, ({ id }) => names.revoked.includes(id)),
    revoked: [...authority.revoked, ...lost],
    tokens: authority.tokens.filter(({ id }) => !names.revoked.includes(id)),
    // Never remove all replicas, because the root's key would be lost.
    replicas: replicas.length > 0 ? replicas : authority.replicas,
  };
}
