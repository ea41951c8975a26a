import type { Endpoint } from "../../shared/core/endpoint.ts";

/**
 * An endpoint's rank for receiving requests; lower is preferred. The order is: healthy or suspect; the same with weight
 * 0; draining. Draining ranks last because a drain relies on the other endpoints taking over.
 */
export type EndpointClass = number;

export const ORDINARY_CLASS: EndpointClass = 0;

/** Added to the class of an endpoint with weight 0. */
const WEIGHTLESS = 1;
/** The lowest class of draining endpoints. The gap below it leaves room for `EJECTED`. */
export const DRAINING_CLASS: EndpointClass = 4;

/** Added to the class of an endpoint that this agent has ejected. Trying it is still better than failing. */
export const EJECTED_PENALTY = 2;

/** The class of unhealthy endpoints, which never receive requests. */
export const UNUSABLE_CLASS: EndpointClass = 8;

export function endpointClass({
  state,
  weight,
}: Pick<Endpoint, "state" | "weight">): EndpointClass {
  if (state === "unhealthy") return UNUSABLE_CLASS;
  return (weight > 0 ? 0 : WEIGHTLESS) + (state === "draining" ? DRAINING_CLASS : 0);
}
