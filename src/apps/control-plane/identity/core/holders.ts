import { isRevoked } from "../../../../shared/core/trust.ts";
import { type Authority, type Holder, trustOf } from "./authority.ts";

/** JSON size limits for the holder records (about 450 records) and for the state, which must fit in one resource. */
export const MAX_CHARACTERS = { holders: 96 * 1024, state: 200 * 1024 };

/** The maximum length of a token's creator chain. A longer chain keeps its start and its last creator. */
const MAX_MAKERS = 8;

/** Returns the holders that are not revoked, oldest first. */
export function holdersOf(authority: Authority): Holder[] {
  const revoked = new Set(revokedHoldersOf(authority));
  const recorded = (authority.holders ?? []).filter((one) => !revoked.has(one));
  const replicas = authority.replicas.map(({ holder, replicaId }): Holder => {
    const record = recorded.find((one) => one.holder === holder);
    return { ...UNKNOWN_JOIN_FIELDS, ...record, holder, role: "replica", names: [replicaId] };
  });
  const all = [...replicas, ...recorded.filter(({ role }) => role !== "replica")];
  return all.sort((a, b) => a.joinedAtMs - b.joinedAtMs);
}

export function revokedHoldersOf(authority: Authority): Holder[] {
  const trust = trustOf(authority);
  return (authority.holders ?? []).filter((one) => one.wasRevoked || isRevoked(trust, one.holder));
}

export const UNKNOWN_JOIN_FIELDS = { machine: "", joinedAtMs: 0, createdBy: "" } as const;

/** @returns `authority` itself if the holder is already recorded */
export function withHolder(authority: Authority, holder: Holder): Authority {
  const { holders = [] } = authority;
  const isKnown = holders.some((one) => one.holder === holder.holder);
  return isKnown ? authority : { ...authority, holders: [...holders, holder] };
}

/** Returns the chain of creators to record in a new token. The chain ends with `holder`. */
export function creatorChainFor({ holders = [], tokens }: Authority, holder: string): string[] {
  const own = holders.find((one) => one.holder === holder);
  const { makers = [] } = own ?? tokens.find(({ id }) => id === holder.split(".")[0]) ?? {};
  return [...makers.slice(0, MAX_MAKERS - 1), holder];
}

/**
 * Drops the oldest holder records (revoked first, then services), so that no change fails because of the CA state's
 * size limit.
 */
export function trimHolders(authority: Authority): Authority {
  if (authority.holders === undefined) return authority;
  const trust = trustOf(authority);
  const kept = new Set(
    authority.holders.flatMap((one): Holder[] => {
      if (isRevoked(trust, one.holder)) return [{ ...one, wasRevoked: true }];
      return one.wasRevoked ? [] : [one];
    }),
  );
  const sizeOf = (value: object): number => JSON.stringify(value).length;
  const room = MAX_CHARACTERS.state - sizeOf({ ...authority, holders: [] });
  let excess = sizeOf([...kept]) - Math.min(MAX_CHARACTERS.holders, room);
  let { unlistedCount = 0 } = authority;
  const rank = ({ role, wasRevoked }: Holder): number =>
    wasRevoked ? -1 : Number(role !== "service");
  for (const one of [...kept].sort((a, b) => rank(a) - rank(b))) {
    if (excess <= 0) break;
    kept.delete(one);
    excess -= sizeOf(one);
    if (!one.wasRevoked) unlistedCount++;
  }
  return { ...authority, holders: [...kept], unlistedCount };
}
