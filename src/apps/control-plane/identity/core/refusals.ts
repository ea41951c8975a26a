import { isRevoked } from "../../../../core/identity/trust.ts";
import type { Authority, Ended } from "./authority.ts";

/** Beyond it, those that expire first are dropped. */
const MAX_DELETED = 200;

/** What a state refuses. It only grows, so that of any earlier or lost state may be added to the present one, in any order. */
export interface Refusals
  extends Pick<Authority, "id" | "trustVersion" | "generation" | "revoked" | "recoveredAtMs"> {
  readonly deleted: readonly Ended[];
  /** 0 in permissive mode. */
  readonly strictSinceMs: number;
}

export function refusalsOf(authority: Authority): Refusals {
  const { id, trustVersion, generation, revoked, deleted = [], mode, recoveredAtMs } = authority;
  const strictSinceMs = mode === "strict" ? (authority.strictSinceMs ?? 0) : 0;
  return {
    id,
    trustVersion,
    generation,
    revoked,
    deleted,
    strictSinceMs,
    ...(recoveredAtMs && { recoveredAtMs }),
  };
}

/** Ends tokens for good; those that joined with them stay. */
export function withDeleted(authority: Authority, ended: readonly Ended[]): Authority {
  const deleted = [...(authority.deleted ?? []), ...ended]
    .sort((a, b) => b.untilMs - a.untilMs || (a.name < b.name ? -1 : 1))
    .slice(0, MAX_DELETED);
  const tokens = authority.tokens.filter(({ id }) => !ended.some(({ name }) => name === id));
  return { ...authority, tokens, deleted };
}

/** Leaves out what is over, which other replicas would drop again. @returns `authority` itself when it refuses all of that already */
export function withRefusals(authority: Authority, other: Refusals): Authority {
  if (other.id !== authority.id) return authority;
  const overMs = authority.passedMs ?? 0;
  const missing = (theirs: readonly Ended[], own: readonly Ended[] = []): Ended[] => {
    const known = new Set(own.map(({ name }) => name));
    return theirs.filter(({ name, untilMs }) => untilMs > overMs && !known.has(name));
  };
  let next = authority;
  const revoked = missing(applicableRevocations(authority, other), authority.revoked);
  if (revoked.length > 0) next = withLostRevocations(next, revoked);
  // One that is missing from a full list is no news, unless its token is back.
  const deleted = missing(other.deleted, authority.deleted).filter(
    ({ name }) =>
      (next.deleted?.length ?? 0) < MAX_DELETED || next.tokens.some(({ id }) => id === name),
  );
  if (deleted.length > 0) next = withDeleted(next, deleted);
  if (other.strictSinceMs > (authority.strictSinceMs ?? 0))
    next = { ...next, mode: "strict", strictSinceMs: other.strictSinceMs };
  return other.generation > next.generation ? { ...next, generation: other.generation } : next;
}

/** Replicas that were abandoned in a rebuild consider the rebuilt cluster's replica lost, and must not be able to revoke it. */
function applicableRevocations(authority: Authority, other: Refusals): readonly Ended[] {
  if ((other.recoveredAtMs ?? 0) >= (authority.recoveredAtMs ?? 0)) return other.revoked;
  return other.revoked.filter(
    ({ name }) => !authority.replicas.some(({ holder }) => isRevoked({ revoked: [name] }, holder)),
  );
}

function withLostRevocations(authority: Authority, lost: readonly Ended[]): Authority {
  const names = { revoked: lost.map(({ name }) => name) };
  const replicas = authority.replicas.filter(({ holder }) => !isRevoked(names, holder));
  return {
    ...authority,
    revoked: [...authority.revoked, ...lost],
    tokens: authority.tokens.filter(({ id }) => !names.revoked.includes(id)),
    // Without a replica, the root's key would be lost.
    replicas: replicas.length > 0 ? replicas : authority.replicas,
  };
}
