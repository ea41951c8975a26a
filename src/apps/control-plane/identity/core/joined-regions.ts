import type { Authority, JoinedRegion } from "./authority.ts";
import { MAX_CHARACTERS } from "./holders.ts";

/** The JSON size limit for the trust data of all other regions, which is enough for about 3,000 revocations. */
const MAX_REGION_CHARACTERS = 96 * 1024;

export function distrustRegion(
  region: JoinedRegion,
  state: "oversized" | "compromised",
): JoinedRegion {
  return { ...region, state, roots: "", revoked: [] };
}

/**
 * Distrusts the regions with the most trust data until the CA state fits in one resource. Another region can therefore
 * never block a local change, and no region is trusted without its revocations.
 */
export function trimRegions(authority: Authority): Authority {
  let { regions } = authority;
  if (regions === undefined) return authority;
  const sizeOf = (value: object): number => JSON.stringify(value).length;
  const free = MAX_CHARACTERS.state - sizeOf({ ...authority, holders: [], regions: [] });
  const joined = regions.filter(({ state }) => state === "joined");
  for (const largest of joined.sort((a, b) => sizeOf(b) - sizeOf(a))) {
    if (sizeOf(regions) <= Math.min(MAX_REGION_CHARACTERS, free)) break;
    regions = regions.map((one) => (one === largest ? distrustRegion(one, "oversized") : one));
  }
  return { ...authority, regions };
}
