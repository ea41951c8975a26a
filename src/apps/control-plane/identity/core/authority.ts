import type { Role } from "../../../../core/identity/spiffe-id.ts";
import {
  isRevoked,
  type MemberTrust,
  type RootLink,
  type SecurityMode,
} from "../../../../core/identity/trust.ts";
import { MeshError } from "../../../../core/model/mesh-error.ts";

export const AUTHORITY_KIND = "Authority";

export const DAY_MS = 86_400_000;

/** A holder may renew a certificate for this long after it expired: a laptop in a drawer, a stopped machine. */
export const GRACE_MS = 30 * DAY_MS;

export const LEAF_LIFE = { minMs: 5_000, defaultMs: DAY_MS, maxMs: 30 * DAY_MS } as const;

/** These limits keep the whole state within the size of one resource. */
export const MAX_ROOTS = 6;
export const MAX_REPLICAS = 16;
export const MAX_REVOKED = 1_000;

export interface Root extends RootLink {
  readonly pin: string;
  /** What leads from an issuer to `anchor`; `""` when `cert` is the anchor. */
  readonly chain: string;
  /** `cert` as signed by the former root, with that one's chain: peers that know only the former one accept new leaves. */
  readonly cross: string;
  readonly isOwn: boolean;
  readonly expiresAtMs: number;
  /** `trusted` follows a rotation; holders of a `retired` root may still renew; a `dead` one only proves the succession. */
  readonly state: "active" | "trusted" | "retired" | "dead";
  /** When `trusted` or `retired` ends. */
  readonly untilMs: number;
  /** Until then members are certified under the former root, which cannot vouch for this one. */
  readonly waitsUntilMs?: number;
}

export interface Replica {
  readonly replicaId: string;
  readonly holder: string;
  readonly publicKey: string;
  /** The secrets, which only this replica's key opens. */
  readonly sealed: string;
  /** In a cluster that runs its own NATS. */
  readonly nats?: NatsMember;
}

/** A replica's NATS server. */
export interface NatsMember {
  /** Never used twice, because NATS remembers the servers that it has removed. `""` once a later join has taken its place. */
  readonly name: string;
  /** SHA-256 of its public key, in hex. */
  readonly pin: string;
  /** The replica's `host:port`, which the ports of NATS follow. */
  readonly address: string;
}

/** Of a cluster whose replicas run its NATS servers. */
export interface OwnNats {
  /** The cluster's name. */
  readonly cluster: string;
  /** The NATS member that keeps the data until it has moved to three. */
  readonly founder: string;
  readonly hasMoved: boolean;
  /** The present NATS members, and the last ones that have ended. */
  readonly names: readonly string[];
}

export interface Token {
  readonly id: string;
  readonly secretHash: string;
  readonly role: Role;
  readonly names: readonly string[];
  readonly isBearer: boolean;
  readonly uses: number;
  readonly used: number;
  /** The key ids of the last joins, so that a repeated request is not counted again. */
  readonly lastKeys: readonly string[];
  readonly createdAtMs: number;
  readonly expiresAtMs: number;
  readonly createdBy: string;
  /** The holder that made it, after those that made that one's token. */
  readonly makers?: readonly string[];
}

/** The record of a join. */
export interface Holder extends Pick<Token, "role" | "names" | "createdBy" | "makers"> {
  readonly holder: string;
  readonly machine: string;
  /** 0 when it is not known. */
  readonly joinedAtMs: number;
  /** The record stays as long as the revocation, so that what it has issued can still be ended by its name. */
  readonly wasRevoked?: boolean;
}

/** A name that is refused, and when nothing of that name is valid any more. */
export interface Ended {
  readonly name: string;
  readonly untilMs: number;
}

/** How often Access, BackendTls and Rights were changed in a store. */
export interface GuardCount {
  /** The store's identity, which a repair raises. */
  readonly store: number;
  readonly count: number;
}

/** All that the replicas of an initialised cluster share about its CA. Earlier releases carry the optional fields along. */
export interface Authority {
  /** The same for as long as the cluster exists. */
  readonly id: string;
  readonly trustDomain: string;
  /** Rises with each change, at least to its time, so that a change after a restore overtakes those that were lost. */
  readonly version: number;
  /** The `version` of the last change that members must know. */
  readonly trustVersion: number;
  /** Rises when issuers and leaves are to be replaced. */
  readonly generation: number;
  readonly mode: SecurityMode;
  readonly leafLifeMs: number;
  /** Until when leaves of an earlier, longer life may be valid. */
  readonly longLeavesUntilMs: number;
  /** Oldest first; the last one is active. */
  readonly roots: readonly Root[];
  readonly replicas: readonly Replica[];
  readonly tokens: readonly Token[];
  readonly revoked: readonly Ended[];
  /** Tokens that were deleted, so that no restore brings them back. */
  readonly deleted?: readonly Ended[];
  /** When it last turned strict. It stays in permissive mode, where it shows that this turn is not news. */
  readonly strictSinceMs?: number;
  /** A time that has surely come; see `RunningTime`. */
  readonly passedMs?: number;
  /** How far `passedMs` was behind the wall clock when the roots last changed. */
  readonly lagMs?: number;
  /** The latest end of a token or revocation that has surely come; see `leastNowMs`. */
  readonly endedMs?: number;
  /** Lets a replica without a copy of the resources tell that the store lacks none of their guards. */
  readonly guards?: GuardCount;
  /** Oldest first. */
  readonly holders?: readonly Holder[];
  /** Holders that were dropped for lack of room. */
  readonly unlistedCount?: number;
  readonly nats?: OwnNats;
  /** When the cluster was last rebuilt from one replica. Each rebuild increases the value, even if the clock is behind. */
  readonly recoveredAtMs?: number;
}

export function activeRoot({ roots }: Authority): Root {
  return roots.at(-1) as Root;
}

/** Ends the name of each issuer below a root. */
export function markOf({ pin }: Root): string {
  return ` of ${pin.slice(0, 12)}`;
}

export function trustedRoots({ roots }: Authority): Root[] {
  return roots.filter(({ state }) => state === "active" || state === "trusted");
}

export function trustOf(authority: Authority): MemberTrust {
  const { trustDomain, trustVersion: version, mode, generation } = authority;
  const roots = [...new Set(trustedRoots(authority).map(({ anchor }) => anchor))].join("");
  const revoked = authority.revoked.map(({ name }) => name);
  return { trustDomain, version, roots, mode, revoked, generation, pin: activeRoot(authority).pin };
}

/** The root that certifies members now. */
export function issuingRoot(authority: Authority, nowMs: number): Root {
  const active = activeRoot(authority);
  return nowMs < (active.waitsUntilMs ?? 0) ? (trustedRoots(authority)[0] ?? active) : active;
}

/** What follows an issuer in the chain of a leaf. */
export function chainOf(authority: Authority, { chain, cross } = activeRoot(authority)): string {
  return trustedRoots(authority).length > 1 ? chain + cross : chain;
}

/**
 * Numbers a changed state.
 * @param least the lowest version that it may get
 * @param knownTrust the highest version of trust that a member is known to have
 */
export function numbered(next: Authority, former: Authority, least = 0, knownTrust = 0): Authority {
  const version = Math.max(former.version + 1, knownTrust + 1, Math.floor(least));
  const news = (one: Authority) => JSON.stringify([trustOf(one), one.deleted ?? []]);
  const isSameTrust = news(next) === news(former) && knownTrust <= former.trustVersion;
  const isRotated = JSON.stringify(next.roots) !== JSON.stringify(former.roots) && least > 0;
  const lag = isRotated && { lagMs: Math.max(0, Math.floor(least - (next.passedMs ?? least))) };
  return { ...next, ...lag, version, trustVersion: isSameTrust ? former.trustVersion : version };
}

/** What the deadlines of a change count from: by a clock that is behind, they would be over at once. */
export function changeTimeMs({ passedMs = 0 }: Authority, wallMs: number): number {
  return Math.max(wallMs, passedMs);
}

/** When the last leaf that was issued until now expires. */
export function leavesEndMs({ leafLifeMs, longLeavesUntilMs }: Authority, nowMs: number): number {
  return Math.max(nowMs + leafLifeMs, longLeavesUntilMs);
}

/** The time by which credentials are judged: a clock that is behind brings back none that has ended. */
export function leastNowMs({ endedMs = 0 }: Authority, wallMs: number): number {
  return Math.max(wallMs, endedMs);
}

/** Only a repair lowers the count. @returns `authority` itself when that is no news */
export function withGuardCount(authority: Authority, guards: GuardCount | undefined): Authority {
  const { store = 0, count = 0 } = authority.guards ?? {};
  if (guards === undefined || guards.count === count || guards.store < store) return authority;
  return guards.count > count || guards.store > store ? { ...authority, guards } : authority;
}

/** Its holders may still renew. */
export function retired(root: Root): Root {
  return { ...root, state: "retired", untilMs: root.untilMs + GRACE_MS };
}

/** Also ends the token of that id, and drops the replicas among its holders. @throws MeshError */
export function withRevoked(authority: Authority, name: string, nowMs: number): Authority {
  const others = authority.revoked.filter((one) => one.name !== name);
  const over = others.length >= MAX_REVOKED && others.find(({ untilMs }) => untilMs <= nowMs);
  if (over === undefined) {
    const message = `${MAX_REVOKED} revocations are the limit; revoke a token's id in place of its holders`;
    throw new MeshError("LIMIT_REACHED", message);
  }
  const replicas = authority.replicas.filter(
    ({ holder }) => !isRevoked({ revoked: [name] }, holder),
  );
  if (replicas.length === 0) {
    const message = `no replica would be left that holds the CA; join another one before you revoke ${name}`;
    throw new MeshError("INVALID_ARGUMENT", message);
  }
  const untilMs = leavesEndMs(authority, changeTimeMs(authority, nowMs)) + GRACE_MS + DAY_MS;
  const tokens = authority.tokens.filter(({ id }) => id !== name);
  return {
    ...authority,
    replicas,
    tokens,
    revoked: [...others.filter((one) => one !== over), { name, untilMs }],
  };
}

/** A replica of the same key is replaced. @throws MeshError LIMIT_REACHED */
export function withReplica(authority: Authority, replica: Replica): Authority {
  const others = authority.replicas.filter(({ publicKey }) => publicKey !== replica.publicKey);
  if (others.length >= MAX_REPLICAS) {
    const message = `${MAX_REPLICAS} replicas are the limit; remove those that are gone with \`weir token revoke HOLDER\` (\`weir ca status\` lists them)`;
    throw new MeshError("LIMIT_REACHED", message);
  }
  return { ...authority, replicas: [...others, replica] };
}

/**
 * Drops what has ended. A rotation ends by the wall clock, but not before replicas have run for as long as it was to last.
 * @param passedMs a time that has surely come
 * @returns `authority` itself when nothing has
 */
export function tidied(authority: Authority, nowMs: number, passedMs: number): Authority {
  const isCurrent = ({ untilMs }: Ended) => untilMs > passedMs;
  const rotatedMs = Math.min(nowMs, passedMs + (authority.lagMs ?? Number.POSITIVE_INFINITY));
  const lists = {
    roots: authority.roots.map((root): Root => {
      if (root.state === "trusted" && root.untilMs <= rotatedMs) return retired(root);
      const isOver = root.state === "retired" && root.untilMs <= passedMs;
      return isOver ? { ...root, state: "dead" } : root;
    }),
    // An expired token stays for a while, so that its refusal can say so.
    tokens: authority.tokens.filter(({ expiresAtMs }) => expiresAtMs + DAY_MS > passedMs),
    revoked: authority.revoked.filter(isCurrent),
    deleted: (authority.deleted ?? []).filter(isCurrent),
  };
  const ends = [
    ...authority.tokens.map(({ expiresAtMs }) => expiresAtMs),
    ...authority.revoked.map(({ untilMs }) => untilMs),
  ];
  const endedMs = Math.max(authority.endedMs ?? 0, ...ends.filter((ms) => ms <= passedMs));
  const isSame =
    endedMs === (authority.endedMs ?? 0) &&
    lists.roots.every((root, i) => root === authority.roots[i]) &&
    lists.tokens.length === authority.tokens.length &&
    lists.revoked.length === authority.revoked.length &&
    lists.deleted.length === (authority.deleted?.length ?? 0);
  return isSame ? authority : { ...authority, ...lists, ...(endedMs > 0 && { endedMs }) };
}
