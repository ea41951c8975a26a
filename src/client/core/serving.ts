import { DRAINING_RANK, endpointRank } from "../../balancing/core/endpoint-class.ts";
import type { Endpoint } from "../../shared/core/endpoint.ts";

/**
 * Selects the endpoints to export to registries without health or priorities: the masters, or the backups if no master
 * is usable.
 */
export function endpointsToMirror(endpoints: readonly Endpoint[]): Endpoint[] {
  const usable = endpoints.filter(
    (endpoint) => endpointRank(endpoint) < DRAINING_RANK && endpoint.address.kind !== "unix",
  );
  const best = Math.min(...usable.map(rankOf));
  return usable.filter((endpoint) => rankOf(endpoint) === best);
}

/** Ranks an endpoint; lower is better. As in agents, an endpoint with weight 0 is only a last resort. */
function rankOf(endpoint: Endpoint): number {
  return endpointRank(endpoint) * 1_000 + endpoint.priority;
}
