import {
  type Authority,
  type CaRoot,
  DAY_MS,
} from "../../../src/apps/control-plane/identity/core/authority.ts";
import {
  newToken,
  type TokenOptions,
} from "../../../src/apps/control-plane/identity/core/tokens.ts";

/** Builds an active root that uses `name` as its certificate, anchor and pin. */
export const anActiveRoot = (name: string): CaRoot => ({
  cert: name,
  anchor: name,
  pin: name,
  chain: "",
  cross: `${name}-cross`,
  succession: "",
  isOwn: false,
  expiresAtMs: Infinity,
  state: "active",
  untilMs: 0,
});

/** Builds a replica's entry in the CA state. Its certificate holder id is `ID.k`. */
export const anAuthorityReplica = (id: string) => ({
  replicaId: id,
  holder: `${id}.k`,
  publicKey: id,
  sealed: "",
});

/** The CA state of a strict cluster with one replica. */
export const BASE_AUTHORITY: Authority = {
  id: "a",
  trustDomain: "weir",
  version: 1,
  trustVersion: 1,
  generation: 1,
  mode: "strict",
  leafLifeMs: DAY_MS,
  longLeavesUntilMs: 0,
  tokens: [],
  revoked: [],
  roots: [anActiveRoot("A")],
  replicas: [anAuthorityReplica("one")],
};

/** Builds a token created at time 0. */
export function aToken(params: Partial<TokenOptions> = {}, id = "t") {
  const usual = { role: "service", names: ["shop/cart"], isBearer: false, uses: 0 };
  const made = { id, secretHash: "hash", createdBy: "admin" };
  return newToken({ ...usual, ttlMs: undefined, ...params }, made, 0);
}
