import type { Random } from "../model/random.ts";
import type { EndpointLoad } from "./endpoint-load.ts";
import { weightOf } from "./weights.ts";

/**
 * The target of a retry when the policy keeps picking endpoints that were already tried: the least
 * loaded untried endpoint with the lowest priority number. A backup thus takes over this request
 * before the master is declared dead. O(n): for retries only.
 */
export function pickUntried(
  loads: readonly EndpointLoad[],
  tried: readonly EndpointLoad[],
  random: Random,
): EndpointLoad | undefined {
  let best: EndpointLoad | undefined;
  // A random start spreads ties.
  const start = Math.floor(random() * loads.length);
  for (let i = 0; i < loads.length; i++) {
    const load = loads[(start + i) % loads.length];
    if (load === undefined || tried.includes(load)) continue;
    if (best === undefined || isBetter(load, best)) best = load;
  }
  return best;
}

function isBetter(a: EndpointLoad, b: EndpointLoad): boolean {
  if (a.endpoint.priority !== b.endpoint.priority) return a.endpoint.priority < b.endpoint.priority;
  return (a.inFlight + 1) * weightOf(b) < (b.inFlight + 1) * weightOf(a);
}
