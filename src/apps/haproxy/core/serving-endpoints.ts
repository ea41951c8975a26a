import {
  type EndpointRank,
  endpointRank,
  ORDINARY_RANK,
  UNUSABLE_RANK,
} from "../../../balancing/core/endpoint-class.ts";
import { type SplitShare, splitSharesOf } from "../../../discovery/core/split-shares.ts";
import type { ServiceRules } from "../../../routing/core/service-rules.ts";
import type { Endpoint } from "../../../shared/core/endpoint.ts";

const MAX_WEIGHT = 256;

/** An endpoint that receives requests, and its HAProxy weight, 1..256. */
export interface ServingEndpoint {
  readonly endpoint: Endpoint;
  readonly weight: number;
}

/**
 * Selects the endpoints that HAProxy should use, by the same rules as an agent. Draining and zero-weight endpoints are
 * included only if there are no others. Unhealthy endpoints are never included.
 */
export function servingEndpoints(
  endpoints: readonly Endpoint[],
  rules?: ServiceRules,
): ServingEndpoint[] {
  const shares = rules && splitSharesOf(endpoints, rules, undefined);
  if (shares !== undefined) return byShares(shares);
  const best = endpoints.reduce<EndpointRank>(
    (least, endpoint) => Math.min(least, endpointRank(endpoint)),
    UNUSABLE_RANK,
  );
  if (best === UNUSABLE_RANK) return [];
  const serving = endpoints.filter((endpoint) => endpointRank(endpoint) === best);
  const largest = serving.reduce((most, { weight }) => Math.max(most, weight), MAX_WEIGHT);
  return serving.map((endpoint) => ({
    endpoint,
    weight: Math.max(1, Math.round((endpoint.weight * MAX_WEIGHT) / largest)),
  }));
}

/** Converts traffic shares to HAProxy weights. Weights are integers, so a small share may omit some instances. */
function byShares(shares: ReadonlyMap<Endpoint, SplitShare>): ServingEndpoint[] {
  const healthy = [...shares].filter(([endpoint]) => endpointRank(endpoint) === ORDINARY_RANK);
  const largest = healthy.reduce((most, [, { weight }]) => Math.max(most, weight), 0);
  const groups = Map.groupBy(healthy, ([, { backend, priority }]) => `${priority} ${backend}`);
  return [...groups.values()].flatMap((group) => {
    let [exact, given] = [0, 0];
    return group.flatMap(([endpoint, share]) => {
      exact += (share.weight * MAX_WEIGHT) / largest;
      const weight = Math.min(MAX_WEIGHT, Math.max(1, Math.round(exact)) - given);
      given += weight;
      return weight > 0 ? { endpoint, weight } : [];
    });
  });
}
