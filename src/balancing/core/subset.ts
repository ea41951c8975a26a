import { hash32, mix32 } from "../../shared/core/hash.ts";
import type { PriorityLevel } from "./candidates.ts";
import type { EndpointLoad } from "./endpoint-load.ts";

/** Which endpoints one agent uses. */
export interface SubsetOptions {
  /** The maximum number of endpoints per priority level. */
  readonly size: number;
  /** The seed differs between agents, so that together they use all endpoints. */
  readonly seed: number;
}

/**
 * Limits the endpoints that one agent uses per priority level, to limit its connections. When an endpoint leaves, only
 * that endpoint is replaced. Source: gRPC A68, random subsetting.
 */
export function withSubsets(
  levels: readonly PriorityLevel[],
  { size, seed }: SubsetOptions,
): PriorityLevel[] {
  return levels.map((level) => ({ ...level, loads: subsetOf(level.loads, size, seed) }));
}

function subsetOf(loads: readonly EndpointLoad[], size: number, seed: number) {
  if (loads.length <= size) return loads;
  const rankOf = ({ endpoint }: EndpointLoad): number => mix32(seed ^ hash32(endpoint.id));
  const ranked = loads.map((load) => ({ load, rank: rankOf(load) }));
  ranked.sort((a, b) => a.rank - b.rank);
  return ranked.slice(0, size).map(({ load }) => load);
}
