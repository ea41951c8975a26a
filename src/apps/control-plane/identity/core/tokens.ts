import { MeshError } from "../../../../shared/core/mesh-error.ts";
import { isName } from "../../../../shared/core/names.ts";
import {
  IDENTITY_ROLES,
  type IdentityRole,
  isSpiffeIdSegment,
  spiffeId,
} from "../../../../shared/core/spiffe-id.ts";
import { quoteUntrusted } from "../../../../shared/core/text.ts";
import { isRevoked } from "../../../../shared/core/trust.ts";
import { invalidArgument } from "../../../../shared/core/violations.ts";
import { type Authority, DAY_MS, type TokenRecord } from "./authority.ts";

/** Limits on the number and JSON size of usable tokens, because the CA state must fit in one resource. */
export const MAX_TOKENS = 400;
const MAX_TOKEN_CHARACTERS = 100 * 1024;

export const MAX_SERVICES = 16;
const MAX_USES = 1_000_000;
const MAX_TTL_MS = 366 * DAY_MS;
const REMEMBERED_KEYS = 16;

export interface TokenOptions {
  readonly role: string;
  readonly names: readonly string[];
  readonly isBearer: boolean;
  /** The number of joins allowed, or 0 for the default. */
  readonly uses: number;
  readonly ttlMs: number | undefined;
}

/** @throws MeshError INVALID_ARGUMENT */
export function newToken(
  params: TokenOptions,
  made: Pick<TokenRecord, "id" | "secretHash" | "createdBy" | "makers">,
  nowMs: number,
): TokenRecord {
  const { role, isBearer, ttlMs = isBearer ? 30 * DAY_MS : 3_600_000 } = params;
  const names = [...new Set(params.names)];
  const problems = {
    role: problemOfRole(role, isBearer),
    names: problemOfNames(role, names, isBearer),
    uses: problemOfUses(params),
    ttl: ttlMs >= 1_000 && ttlMs <= MAX_TTL_MS ? "" : "must be 1 s..366 days",
  };
  const violations = Object.entries(problems).flatMap(([field, description]) =>
    description === "" ? [] : [{ field, description }],
  );
  if (violations.length > 0) throw invalidArgument(violations);
  const counts = {
    uses: isBearer ? 0 : params.uses || 1,
    used: 0,
    lastKeys: [],
    createdAtMs: nowMs,
  };
  return {
    ...made,
    ...counts,
    role: role as IdentityRole,
    names,
    isBearer,
    expiresAtMs: nowMs + ttlMs,
  };
}

function problemOfRole(role: string, isBearer: boolean): string {
  if (!IDENTITY_ROLES.includes(role as IdentityRole))
    return `${quoteUntrusted(role)} is none of ${IDENTITY_ROLES.join(", ")}`;
  return isBearer && role === "replica" ? "a replica joins, and has no bearer token" : "";
}

function problemOfUses({ uses, isBearer }: TokenOptions): string {
  if (isBearer) return uses === 0 ? "" : "a bearer token is used until it expires";
  return uses <= MAX_USES ? "" : `must be 1..${MAX_USES}`;
}

function problemOfNames(role: string, names: readonly string[], isBearer: boolean): string {
  if (role === "replica") return names.length === 0 ? "" : "a replica is named by its --replica-id";
  if (role !== "service") {
    const isOne = names.length === 1 && isSpiffeIdSegment(names[0] ?? "");
    return isOne ? "" : "give one name of 1..128 letters, digits and . _ -";
  }
  const most = isBearer ? 1 : MAX_SERVICES;
  if (names.length === 0 || names.length > most)
    return isBearer ? "a bearer token is for one service" : `give 1..${most} services`;
  const wrong = names.find(
    (name) => name.split("/").length !== 2 || !name.split("/").every(isName),
  );
  return wrong === undefined ? "" : `${quoteUntrusted(wrong)} is not NAMESPACE/SERVICE`;
}

/** Adds a token. At the limit, drops expired and used-up tokens, oldest first. @throws MeshError LIMIT_REACHED */
export function withToken(authority: Authority, token: TokenRecord, nowMs: number): Authority {
  let tokens = [...authority.tokens, token];
  const isFull = (): boolean =>
    tokens.length > MAX_TOKENS || JSON.stringify(tokens).length > MAX_TOKEN_CHARACTERS;
  while (isFull()) {
    const over = tokens.find((one) => one.expiresAtMs <= nowMs || isUsedUp(one));
    if (over === undefined) {
      const message = `${tokens.length - 1} tokens are in use, and no more fit; delete some, or give a group of machines one token with --uses`;
      throw new MeshError("LIMIT_REACHED", message);
    }
    tokens = tokens.filter((one) => one !== over);
  }
  return { ...authority, tokens };
}

export function isUsedUp({ isBearer, used, uses }: TokenRecord): boolean {
  return !isBearer && used >= uses;
}

export function spiffeIdsOfGrant(
  trustDomain: string,
  { role, names }: Pick<TokenRecord, "role" | "names">,
): string[] {
  return names.map((name) => spiffeId({ trustDomain, role, name }));
}

/**
 * Returns the SPIFFE IDs of a holder or token id, or none if the token is not on record.
 * @throws MeshError RESOURCE_NOT_FOUND for a holder that never joined
 */
export function idsOfHolder({ tokens, replicas, trustDomain }: Authority, name: string): string[] {
  const names = replicas
    .filter(({ holder }) => isRevoked({ revoked: [name] }, holder))
    .map(({ replicaId }) => replicaId);
  if (names.length > 0) return spiffeIdsOfGrant(trustDomain, { role: "replica", names });
  const [id, keyId] = name.split(".");
  const token = tokens.find((one) => one.id === id);
  if (token === undefined) return [];
  if (keyId === undefined || token.lastKeys.includes(keyId))
    return spiffeIdsOfGrant(trustDomain, token);
  if (token.used > token.lastKeys.length) return [];
  const holders = token.lastKeys.map((key) => `${id}.${key}`).join(", ") || "none";
  const message = `${name} never joined; the holders of token ${id} are: ${holders}`;
  throw new MeshError("RESOURCE_NOT_FOUND", message);
}

/** A token as presented by a caller. Only hashes are compared, so timing reveals nothing about the secret. */
export type PresentedToken = Pick<TokenRecord, "id" | "secretHash" | "isBearer">;

/** @returns the matching token if it is valid, otherwise the reason for rejection */
export function validateToken(
  { tokens }: Authority,
  shown: PresentedToken,
  nowMs: number,
): TokenRecord | string {
  const token = tokens.find(({ id }) => id === shown.id);
  if (token?.secretHash !== shown.secretHash || token.isBearer !== shown.isBearer)
    return `token ${shown.id} is not known: it was deleted or ended long ago, or is of another cluster; ${ANOTHER}`;
  if (token.expiresAtMs > nowMs) return token;
  return `token ${token.id} has expired; ${ANOTHER}`;
}

const ANOTHER = "make another one with `weir token create`";

/** Counts one use of a token, unless this key recently joined with it. @throws MeshError UNAUTHENTICATED */
export function withTokenUsed(authority: Authority, token: TokenRecord, keyId: string): Authority {
  if (token.lastKeys.includes(keyId)) return authority;
  if (isUsedUp(token)) {
    const times = token.uses === 1 ? "once" : `${token.uses} times`;
    const message = `token ${token.id} was already used ${times}; ${ANOTHER}, with --uses for several machines. If you did not expect that, revoke it: weir token revoke ${token.id}`;
    throw new MeshError("UNAUTHENTICATED", message);
  }
  const lastKeys = [...token.lastKeys, keyId].slice(-REMEMBERED_KEYS);
  const used = { ...token, used: token.used + 1, lastKeys };
  return { ...authority, tokens: authority.tokens.map((one) => (one === token ? used : one)) };
}
