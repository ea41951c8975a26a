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
}

export interface Replica {
  readonly replicaId: string;
  readonly holder: string;
  readonly publicKey: string;
  /** The secrets, which only this replica's key opens. */
  readonly sealed: string;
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
}

/** All that the replicas of an initialised cluster share about its CA. */
export interface Authority {
  /** The same for as long as the cluster exists. */
  readonly id: string;
  readonly trustDomain: string;
  /** Rises with each change. */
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
  readonly revoked: readonly { readonly name: string; readonly untilMs: number }[];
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

/** What follows an issuer in the chain of a leaf. */
export function chainOf(authority: Authority): string {
  const { chain, cross } = activeRoot(authority);
  return trustedRoots(authority).length > 1 ? chain + cross : chain;
}

/** Numbers a changed state. @param step more than 1 for a change that must overtake those it cannot see */
export function numbered(next: Authority, former: Authority, step = 1): Authority {
  const version = former.version + step;
  const isSameTrust = JSON.stringify(trustOf(next)) === JSON.stringify(trustOf(former));
  return { ...next, version, trustVersion: isSameTrust ? former.trustVersion : version };
}

/** When the last leaf that was issued until now expires. */
function leavesEndMs({ leafLifeMs, longLeavesUntilMs }: Authority, nowMs: number): number {
  return Math.max(nowMs + leafLifeMs, longLeavesUntilMs);
}

/** Has issuers and leaves replaced. */
export function withNewGeneration(
  authority: Authority,
  nowMs: number,
  leafLifeMs = authority.leafLifeMs,
): Authority {
  const longLeavesUntilMs = leavesEndMs(authority, nowMs);
  return { ...authority, generation: authority.generation + 1, leafLifeMs, longLeavesUntilMs };
}

/** @param isCompromised the former roots are worth nothing from now on. @throws MeshError while another rotation runs */
export function withRoot(
  authority: Authority,
  root: Root,
  nowMs: number,
  isCompromised: boolean,
): Authority {
  if (!isCompromised && trustedRoots(authority).length > 1) {
    const message =
      "the last rotation has not ended; wait for the time that `weir ca status` shows, or end it with `weir ca rotate --finish`";
    throw new MeshError("INVALID_ARGUMENT", message);
  }
  // A replica that hears of the change late issues under the former root until then.
  const untilMs = leavesEndMs(authority, nowMs) + Math.min(authority.leafLifeMs, 60_000);
  const former = authority.roots.map((one): Root => {
    if (isCompromised) return { ...one, state: "dead", cross: "" };
    return one.state === "active" ? { ...one, state: "trusted", untilMs, cross: "" } : one;
  });
  const tokens = isCompromised ? [] : authority.tokens;
  return { ...authority, tokens, roots: [...former, root].slice(-MAX_ROOTS) };
}

/** Stops trusting the former root. @throws MeshError when no rotation runs */
export function withRotationFinished(authority: Authority, nowMs: number): Authority {
  if (trustedRoots(authority).length === 1)
    throw new MeshError("INVALID_ARGUMENT", "no rotation is under way: only one root is trusted");
  const roots = authority.roots.map((one) => (one.state === "trusted" ? retired(one, nowMs) : one));
  return { ...authority, roots };
}

function retired(root: Root, nowMs: number): Root {
  return { ...root, state: "retired", untilMs: Math.max(nowMs, root.untilMs) + GRACE_MS };
}

/** Also ends the token of that id, and drops the replicas among its holders. @throws MeshError */
export function withRevoked(authority: Authority, name: string, nowMs: number): Authority {
  const others = authority.revoked.filter((one) => one.name !== name);
  if (others.length >= MAX_REVOKED) {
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
  const untilMs = leavesEndMs(authority, nowMs) + GRACE_MS + DAY_MS;
  const tokens = authority.tokens.filter(({ id }) => id !== name);
  return { ...authority, replicas, tokens, revoked: [...others, { name, untilMs }] };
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

/** Drops what has ended. @returns `authority` itself when nothing has */
export function tidied(authority: Authority, nowMs: number): Authority {
  const next = {
    ...authority,
    roots: authority.roots.map((root): Root => {
      if (root.untilMs > nowMs) return root;
      if (root.state === "trusted") return retired(root, nowMs);
      return root.state === "retired" ? { ...root, state: "dead" } : root;
    }),
    // An expired token stays for a while, so that its refusal can say so.
    tokens: authority.tokens.filter(({ expiresAtMs }) => expiresAtMs + DAY_MS > nowMs),
    revoked: authority.revoked.filter(({ untilMs }) => untilMs > nowMs),
  };
  const isSame =
    next.roots.every((root, i) => root === authority.roots[i]) &&
    next.tokens.length === authority.tokens.length &&
    next.revoked.length === authority.revoked.length;
  return isSame ? authority : next;
}
