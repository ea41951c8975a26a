import { type Authority, trustedRoots } from "./authority.ts";
import { holdersOf } from "./holders.ts";
import { isUsedUp } from "./tokens.ts";

/**
 * Lists the callers and credentials that are accepted after a restore of this state, even those that were revoked
 * later. Each entry is one line. Service holders appear only as a count.
 */
export function describeAcceptedCallers(authority: Authority, nowMs: number): string[] {
  const holders = holdersOf(authority);
  const others = holders.filter(({ role }) => role !== "service");
  const serviceCount = holders.length - others.length + (authority.unlistedCount ?? 0);
  return [
    ...(authority.mode === "strict" ? [] : ["callers without an identity (permissive mode)"]),
    ...trustedRoots(authority).map(({ pin }) => `root ${pin.slice(0, 12)}`),
    ...authority.tokens
      .filter((token) => token.expiresAtMs > nowMs && !isUsedUp(token))
      .map(({ id, role, names }) => `token ${id} for ${[role, ...names].join(" ")}`),
    ...others.map(({ holder, role, names }) => `holder ${holder}, ${role}/${names[0]}`),
    `holders of services: ${serviceCount}, and all that joined after the backup`,
  ];
}
