import { isRevoked } from "../../../../core/identity/trust.ts";
import { type Authority, type Holder, trustOf } from "./authority.ts";

/** Of the records' JSON, about 450 of them; fewer when the whole state would not fit into one resource. */
const MAX_CHARACTERS = { holders: 96 * 1024, state: 200 * 1024 };

/** Longer lines keep their beginning, and the last maker. */
const MAX_MAKERS = 8;

/** Those that are not revoked, oldest first. */
export function holdersOf(authority: Authority): Holder[] {
  const revoked = new Set(revokedHoldersOf(authority));
  const recorded = (authority.holders ?? []).filter((one) => !revoked.has(one));
  const replicas = authority.replicas.map(({ holder, replicaId }): Holder => {
    const record = recorded.find((one) => one.holder === holder);
    return { ...UNKNOWN_JOIN, ...record, holder, role: "replica", names: [replicaId] };
  });
  const all = [...replicas, ...recorded.filter(({ role }) => role !== "replica")];
  return all.sort((a, b) => a.joinedAtMs - b.joinedAtMs);
}

/** Those that are revoked, while their records last. */
export function revokedHoldersOf(authority: Authority): Holder[] {
  const trust = trustOf(authority);
  return (authority.holders ?? []).filter((one) => one.wasRevoked || isRevoked(trust, one.holder));
}

/** Of a holder that is first seen after its join. */
export const UNKNOWN_JOIN = { machine: "", joinedAtMs: 0, createdBy: "" } as const;

/** @returns `authority` itself when it has that record */
export function withHolder(authority: Authority, holder: Holder): Authority {
  const { holders = [] } = authority;
  const isKnown = holders.some((one) => one.holder === holder.holder);
  return isKnown ? authority : { ...authority, holders: [...holders, holder] };
}

/** For a token that `holder` makes. */
export function makersAfter({ holders = [], tokens }: Authority, holder: string): string[] {
  const own = holders.find((one) => one.holder === holder);
  const { makers = [] } = own ?? tokens.find(({ id }) => id === holder.split(".")[0]) ?? {};
  return [...makers.slice(0, MAX_MAKERS - 1), holder];
}

/** Drops the oldest records, first of the revoked and then of services, until the rest fit: no change fails for their sake. */
export function fitted(authority: Authority): Authority {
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
