import { MeshError } from "../../../../shared/core/mesh-error.ts";
import type { IdentityRole } from "../../../../shared/core/spiffe-id.ts";
import {
  isRevoked,
  type MemberTrust,
  type RegionTrust,
  type RootCertificateLink,
  type SecurityMode,
} from "../../../../shared/core/trust.ts";

export const AUTHORITY_KIND = "Authority";

export const DAY_MS = 86_400_000;

/** How long after expiry a holder may still renew its certificate, for machines that were switched off. */
export const RENEWAL_GRACE_MS = 30 * DAY_MS;

export const LEAF_LIFE = { minMs: 5_000, defaultMs: DAY_MS, maxMs: 30 * DAY_MS } as const;

/** The limits on roots, replicas and revocations keep the CA state within the size limit of one resource. */
export const MAX_ROOTS = 6;
export const MAX_REPLICAS = 16;
export const MAX_REVOKED = 1_000;

export interface CaRoot extends RootCertificateLink {
  readonly pin: string;
  /** The certificate chain from an issuer to `anchor`; `""` when `cert` is the anchor. */
  readonly chain: string;
  /** `cert` cross-signed by the previous root, plus that root's chain, for peers that trust only the previous root. */
  readonly cross: string;
  readonly isOwn: boolean;
  readonly expiresAtMs: number;
  /** After a rotation a root is `trusted`, then `retired` (renewals only), then `dead` (only proves the succession). */
  readonly state: "active" | "trusted" | "retired" | "dead";
  /** When the `trusted` or `retired` state ends. */
  readonly untilMs: number;
  /** Until this time the previous root issues members' certificates, because it cannot cross-sign this root. */
  readonly waitsUntilMs?: number;
}

export interface Replica {
  readonly replicaId: string;
  readonly holder: string;
  readonly publicKey: string;
  /** The CA secrets, encrypted with this replica's public key. */
  readonly sealed: string;
  /** Set only in a cluster that runs its own NATS. */
  readonly nats?: NatsMember;
}

export interface NatsMember {
  /** The server name, or `""` after another join replaced it. Names are never reused: NATS remembers removed servers. */
  readonly name: string;
  /** The SHA-256 hash of the server's public key, in hex. */
  readonly pin: string;
  /** The replica's `host:port`. The NATS ports are at fixed offsets from this port. */
  readonly address: string;
}

/** The NATS state of a cluster whose replicas run the NATS servers themselves. */
export interface OwnNatsState {
  readonly cluster: string;
  /** The NATS server that stores the data until the data is replicated to three servers. */
  readonly founder: string;
  readonly hasMoved: boolean;
  /** The names of the current NATS servers and of the most recently removed servers. */
  readonly names: readonly string[];
}

export interface TokenRecord {
  readonly id: string;
  readonly secretHash: string;
  readonly role: IdentityRole;
  readonly names: readonly string[];
  readonly isBearer: boolean;
  readonly uses: number;
  readonly used: number;
  /** The key ids of the last joins, so that a repeated request is not counted again. */
  readonly lastKeys: readonly string[];
  readonly createdAtMs: number;
  readonly expiresAtMs: number;
  readonly createdBy: string;
  /** The chain of holders that led to this token, ending with the holder that created it. */
  readonly makers?: readonly string[];
  /** Set if the token invites another region. Such a token grants no identity. */
  readonly invitation?: { readonly region: string; readonly ownAddresses: readonly string[] };
}

/** The trust data of another region. `../../regions/trust` maintains it. */
export interface JoinedRegion extends RegionTrust {
  /** The id of the invitation, by which both regions know their link. */
  readonly id: string;
  readonly clusterId: string;
  /**
   * Only `joined` regions are trusted. `claimed`: the region has shown its invitation, but may not have stored the join.
   * `oversized`: its revocations do not fit in the CA state. `compromised`: either side has withdrawn its root.
   */
  readonly state: "claimed" | "joined" | "oversized" | "compromised";
  /** The pin and the public key of the region's active root. */
  readonly pin: string;
  readonly publicKey: string;
  /** The region's own counters, which order the changes of its trust data and of its relay. */
  readonly version: number;
  readonly relayVersion: number;
  /** This cluster's addresses at the time of the join, for replicas that advertise none. */
  readonly ownAddresses: readonly string[];
  /** The id of the request that stored the join, so that a retry succeeds. */
  readonly requestId?: string;
  /** Set from a restore until `weir region resume`. */
  readonly isPaused?: boolean;
  /** A random id that distinguishes this cluster from its copies. Each resumption changes it. Default: `""`. */
  readonly ownIncarnation?: string;
  /** The `ownIncarnation` of the cluster that holds the other end of the link. */
  readonly incarnation?: string;
  /** The incarnations that claimed the other end while its holder was running, oldest first. */
  readonly rejectedIncarnations?: readonly string[];
  /** The addresses in the `Region` that no user has typed. Earlier releases did not record them. */
  readonly learnedAddresses?: readonly string[];
}

/** The record of a machine that has joined the cluster. */
export interface Holder extends Pick<TokenRecord, "role" | "names" | "createdBy" | "makers"> {
  readonly holder: string;
  readonly machine: string;
  /** The time of the join, or 0 if unknown. */
  readonly joinedAtMs: number;
  /**
   * Whether the holder was revoked. The record is kept until the revocation expires, so that the holder's name can
   * still be used to revoke its tokens.
   */
  readonly wasRevoked?: boolean;
  /** The public keys for which backups are encrypted. Only operators have them. */
  readonly backupKeys?: readonly string[];
}

/** A revoked or deleted name, and the time by which all credentials with that name have expired. */
export interface BlockedName {
  readonly name: string;
  readonly untilMs: number;
}

/** The number of changes to a store's access-control resources (Access, BackendTls and Rights). */
export interface AccessChangeCount {
  /** The store's identity number, which increases with each repair. */
  readonly store: number;
  readonly count: number;
}

/** The CA state shared by the replicas of an initialised cluster. Earlier releases preserve the optional fields. */
export interface Authority {
  /** The cluster's id, which never changes. */
  readonly id: string;
  readonly trustDomain: string;
  /**
   * Increases with each change, to at least the current time, so that a change after a restore outranks the changes
   * that the restore lost.
   */
  readonly version: number;
  /** The `version` of the last change that members must receive. */
  readonly trustVersion: number;
  /** Increases to trigger the replacement of all issuer and leaf certificates. */
  readonly generation: number;
  readonly mode: SecurityMode;
  readonly leafLifeMs: number;
  /** The time until which leaves issued under an earlier, longer lifetime may be valid. */
  readonly longLeavesUntilMs: number;
  /** Oldest first. The last root is the active one. */
  readonly roots: readonly CaRoot[];
  readonly replicas: readonly Replica[];
  readonly tokens: readonly TokenRecord[];
  readonly revoked: readonly BlockedName[];
  /** Deleted tokens, recorded so that a restore cannot bring them back. */
  readonly deleted?: readonly BlockedName[];
  /**
   * When the cluster last became strict. Kept in permissive mode, so that a merge does not apply the same switch to
   * strict mode again.
   */
  readonly strictSinceMs?: number;
  /** A lower bound on the current time that does not depend on the wall clock; see `RunningTime`. */
  readonly passedMs?: number;
  /** How far `passedMs` was behind the wall clock when the roots last changed. */
  readonly lagMs?: number;
  /** The latest token or revocation expiry time that is known to be in the past; see `expiryCheckTimeMs`. */
  readonly endedMs?: number;
  /** The number of access-control changes. A replica without a local copy uses it to detect an outdated store. */
  readonly guards?: AccessChangeCount;
  /** Oldest first. */
  readonly holders?: readonly Holder[];
  /** The number of holder records dropped because of the size limit. */
  readonly unlistedCount?: number;
  readonly nats?: OwnNatsState;
  readonly regions?: readonly JoinedRegion[];
  /** When the cluster was last rebuilt from one replica. Each rebuild increases the value, even if the clock is behind. */
  readonly recoveredAtMs?: number;
}

export function activeRoot({ roots }: Authority): CaRoot {
  return roots.at(-1) as CaRoot;
}

export function issuerNameSuffix({ pin }: CaRoot): string {
  return ` of ${pin.slice(0, 12)}`;
}

export function trustedRoots({ roots }: Authority): CaRoot[] {
  return roots.filter(({ state }) => state === "active" || state === "trusted");
}

export function trustOf(authority: Authority): MemberTrust {
  const { trustDomain, trustVersion: version, mode, generation } = authority;
  const roots = [...new Set(trustedRoots(authority).map(({ anchor }) => anchor))].join("");
  const revoked = authority.revoked.map(({ name }) => name);
  const own = {
    trustDomain,
    version,
    roots,
    mode,
    revoked,
    generation,
    pin: activeRoot(authority).pin,
  };
  const regions = (authority.regions ?? [])
    .filter(({ state }) => state === "joined")
    .map(regionTrustOf);
  return regions.length === 0 ? own : { ...own, regions };
}

function regionTrustOf({ name, trustDomain, roots, revoked, relay }: JoinedRegion): RegionTrust {
  return { name, trustDomain, roots, revoked, relay };
}

/** The name under which `deleted` records a disconnected region, so that a restore does not reconnect it. */
export function regionDeletionName({ id }: Pick<JoinedRegion, "id">): string {
  return `region-${id}`;
}

export function withoutRegions(
  authority: Authority,
  isRemoved: (region: JoinedRegion) => boolean,
): Authority {
  const { regions } = authority;
  return regions?.some(isRemoved)
    ? { ...authority, regions: regions.filter((one) => !isRemoved(one)) }
    : authority;
}

export function issuingRoot(authority: Authority, nowMs: number): CaRoot {
  const active = activeRoot(authority);
  return nowMs < (active.waitsUntilMs ?? 0) ? (trustedRoots(authority)[0] ?? active) : active;
}

/** Returns the certificates that follow the issuer in a leaf's chain. */
export function chainAboveIssuer(
  authority: Authority,
  { chain, cross } = activeRoot(authority),
): string {
  return trustedRoots(authority).length > 1 ? chain + cross : chain;
}

/**
 * Assigns `version` and `trustVersion` to a changed state.
 * @param least the minimum for the new version
 * @param knownTrust the highest trust version that any member is known to have
 */
export function withNextVersion(
  next: Authority,
  former: Authority,
  least = 0,
  knownTrust = 0,
): Authority {
  const version = Math.max(former.version + 1, knownTrust + 1, Math.floor(least));
  const news = (one: Authority) => JSON.stringify([trustOf(one), one.deleted ?? []]);
  const isSameTrust = news(next) === news(former) && knownTrust <= former.trustVersion;
  const isRotated = JSON.stringify(next.roots) !== JSON.stringify(former.roots) && least > 0;
  const lag = isRotated && { lagMs: Math.max(0, Math.floor(least - (next.passedMs ?? least))) };
  return { ...next, ...lag, version, trustVersion: isSameTrust ? former.trustVersion : version };
}

/**
 * Returns the time from which new deadlines are computed. Deadlines based on a wall clock that is behind would expire
 * immediately.
 */
export function deadlineBaseTimeMs({ passedMs = 0 }: Authority, wallMs: number): number {
  return Math.max(wallMs, passedMs);
}

/** Returns the time by which all leaves issued so far have expired. */
export function lastLeafExpiryMs(
  { leafLifeMs, longLeavesUntilMs }: Authority,
  nowMs: number,
): number {
  return Math.max(nowMs + leafLifeMs, longLeavesUntilMs);
}

/** Returns the time for expiry checks, bounded below so that a slow clock cannot revive expired credentials. */
export function expiryCheckTimeMs({ endedMs = 0 }: Authority, wallMs: number): number {
  return Math.max(wallMs, endedMs);
}

/** Updates the count of access-control changes; only a store repair lowers it. @returns `authority` if unchanged */
export function withAccessChangeCount(
  authority: Authority,
  guards: AccessChangeCount | undefined,
): Authority {
  const { store = 0, count = 0 } = authority.guards ?? {};
  if (guards === undefined || guards.count === count || guards.store < store) return authority;
  return guards.count > count || guards.store > store ? { ...authority, guards } : authority;
}

/** Retires a root. During the grace period, certificates from that root can still be renewed. */
export function retireRoot(root: CaRoot): CaRoot {
  return { ...root, state: "retired", untilMs: root.untilMs + RENEWAL_GRACE_MS };
}

/** Revokes a holder or token id, and removes the matching token and replicas. @throws MeshError */
export function withNameRevoked(authority: Authority, name: string, nowMs: number): Authority {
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
  const untilMs =
    lastLeafExpiryMs(authority, deadlineBaseTimeMs(authority, nowMs)) + RENEWAL_GRACE_MS + DAY_MS;
  const tokens = authority.tokens.filter(({ id }) => id !== name);
  return {
    ...withoutRegions(authority, ({ id }) => id === name),
    replicas,
    tokens,
    revoked: [...others.filter((one) => one !== over), { name, untilMs }],
  };
}

/** Adds a replica, replacing any replica with the same key. @throws MeshError LIMIT_REACHED */
export function withReplica(authority: Authority, replica: Replica): Authority {
  const others = authority.replicas.filter(({ publicKey }) => publicKey !== replica.publicKey);
  if (others.length >= MAX_REPLICAS) {
    const message = `${MAX_REPLICAS} replicas are the limit; remove those that are gone with \`weir token revoke HOLDER\` (\`weir ca status\` lists them)`;
    throw new MeshError("LIMIT_REACHED", message);
  }
  return { ...authority, replicas: [...others, replica] };
}

/**
 * Drops expired entries. A rotation also requires enough running time, so a fast wall clock cannot end it early.
 * @param passedMs a lower bound on the current time
 * @returns `authority` itself if nothing has expired
 */
export function withoutExpiredEntries(
  authority: Authority,
  nowMs: number,
  passedMs: number,
): Authority {
  const isCurrent = ({ untilMs }: BlockedName) => untilMs > passedMs;
  const rotatedMs = Math.min(nowMs, passedMs + (authority.lagMs ?? Number.POSITIVE_INFINITY));
  const lists = {
    roots: authority.roots.map((root): CaRoot => {
      if (root.state === "trusted" && root.untilMs <= rotatedMs) return retireRoot(root);
      const isOver = root.state === "retired" && root.untilMs <= passedMs;
      return isOver ? { ...root, state: "dead" } : root;
    }),
    // An expired token is kept for a day, so that the error can say that it expired.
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
