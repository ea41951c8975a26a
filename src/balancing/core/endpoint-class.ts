import type { Endpoint } from "../../shared/core/endpoint.ts";

/**
 * An endpoint's rank for receiving requests; lower is preferred. Healthy and suspect endpoints come first, then those
 * with weight 0, then draining endpoints. A drain relies on the other endpoints taking over.
 */
export type EndpointRank = number;

export const ORDINARY_RANK: EndpointRank = 0;

/** Added to the rank of an endpoint with weight 0. */
const WEIGHTLESS = 1;
/** The lowest rank of draining endpoints. It is above the rank of any ejected endpoint that is not draining. */
export const DRAINING_RANK: EndpointRank = 4;

/** Added to the rank of an endpoint that this agent has ejected. Trying such an endpoint is better than failing. */
export const EJECTED_PENALTY = 2;

/** The rank of unhealthy endpoints and those in maintenance, which never receive requests. */
export const UNUSABLE_RANK: EndpointRank = 8;

export type RankedEndpoint = Pick<Endpoint, "state" | "weight" | "isInMaintenance">;

export function endpointRank({ state, weight, isInMaintenance }: RankedEndpoint): EndpointRank {
  if (state === "unhealthy" || isInMaintenance) return UNUSABLE_RANK;
  return (weight > 0 ? 0 : WEIGHTLESS) + (state === "draining" ? DRAINING_RANK : 0);
}
