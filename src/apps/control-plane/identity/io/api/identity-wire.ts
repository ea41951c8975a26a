import type {
  GetAuthorityResponse,
  HolderView,
  ListHoldersResponse,
  MeshTrust,
  RevokeResponse,
  TokenView,
} from "../../../../../gen/weir/v1/identity.ts";
import type { MemberTrust } from "../../../../../shared/core/trust.ts";
import type { Holder, TokenRecord } from "../../core/authority.ts";
import { holdersOf } from "../../core/holders.ts";
import type { RevocationPlan } from "../../core/revocation.ts";
import { spiffeIdsOfGrant } from "../../core/tokens.ts";
import type { ClusterCa } from "../cluster-ca.ts";

export function trustToWire(trust: MemberTrust, receipt = ""): MeshTrust {
  const regions = (trust.regions ?? []).map((one) => ({ ...one, revoked: [...one.revoked] }));
  return {
    ...trust,
    version: BigInt(trust.version),
    revoked: [...trust.revoked],
    receipt,
    regions,
  };
}

export function tokenToWire({
  id,
  role,
  names,
  isBearer,
  uses,
  used,
  expiresAtMs,
  createdBy,
  invitation,
}: TokenRecord): TokenView {
  const expireTime = new Date(expiresAtMs);
  const grant = invitation
    ? { role: "region", names: [invitation.region] }
    : { role, names: [...names] };
  return { id, ...grant, bearer: isBearer, uses, used, expireTime, createdBy };
}

export function authorityToWire({
  shared,
  members,
  problem,
  clonedIds,
  sharedHolders,
}: ClusterCa): GetAuthorityResponse {
  const { roots, replicas, tokens, leafLifeMs } = shared.current.authority;
  return {
    trust: trustToWire(members.trust),
    certificateTtlSeconds: Math.round(leafLifeMs / 1_000),
    roots: roots
      .filter(({ state }) => state !== "dead")
      .map(({ pin, state, isOwn: own, expiresAtMs, untilMs }) => ({
        pin,
        state,
        own,
        expireTime: new Date(expiresAtMs),
        stateEndTime: state === "active" ? undefined : new Date(untilMs),
      })),
    replicas: replicas.map(({ replicaId, holder }) => ({ replicaId, holder })),
    tokens: tokens.filter(({ expiresAtMs }) => expiresAtMs > Date.now()).map(tokenToWire),
    problem,
    clonedReplicaIds: clonedIds,
    sharedHolders,
  };
}

export function holdersToWire({ shared }: ClusterCa): ListHoldersResponse {
  const { authority } = shared.current;
  const holders = holdersOf(authority).map((one) => holderToWire(authority.trustDomain, one));
  return { holders, unlistedCount: authority.unlistedCount ?? 0 };
}

export function revocationToWire(
  { shared }: ClusterCa,
  { ids, replicaIds, tokens, created, holders }: RevocationPlan & { readonly replicaIds: string[] },
  isAll: boolean,
): RevokeResponse {
  const { trustDomain, unlistedCount = 0 } = shared.current.authority;
  const deleted = isAll ? [] : created;
  return {
    ids: [...ids],
    replicaIds,
    unlistedCount,
    tokens: tokens.filter((one) => !deleted.includes(one)).map(tokenToWire),
    deletedTokens: deleted.map(tokenToWire),
    holders: holders.map((one) => holderToWire(trustDomain, one)),
  };
}

function holderToWire(trustDomain: string, record: Holder): HolderView {
  const { holder, machine, createdBy, joinedAtMs } = record;
  const joinTime = joinedAtMs === 0 ? undefined : new Date(joinedAtMs);
  return { holder, ids: spiffeIdsOfGrant(trustDomain, record), machine, createdBy, joinTime };
}
