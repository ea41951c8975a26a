import { DRAINING, endpointClass } from "../balancing/endpoint-class.ts";
import type { Endpoint } from "../model/endpoint.ts";

/** Other registries know neither health nor priorities: their readers get the masters, and backups only without these. */
export function serving(endpoints: readonly Endpoint[]): Endpoint[] {
  const usable = endpoints.filter(
    (endpoint) => endpointClass(endpoint) < DRAINING && endpoint.address.kind !== "unix",
  );
  const best = Math.min(...usable.map(rankOf));
  return usable.filter((endpoint) => rankOf(endpoint) === best);
}

/** As for agents, an instance with weight 0 serves when no other one can. */
function rankOf(endpoint: Endpoint): number {
  return endpointClass(endpoint) * 1_000 + endpoint.priority;
}
