import {
  type EndpointClass,
  endpointClass,
  UNUSABLE,
} from "../../../core/balancing/endpoint-class.ts";
import type { Endpoint } from "../../../core/model/endpoint.ts";

/** The largest weight of a server. */
const MAX_WEIGHT = 256;

/** An endpoint that takes requests, and the weight of its server, 1..256. */
export interface ServingEndpoint {
  readonly endpoint: Endpoint;
  readonly weight: number;
}

/**
 * The endpoints that HAProxy sends requests to: the same that an agent chooses from. Those that drain or have weight 0 are
 * among them only while there are no others, and unhealthy ones never.
 */
export function servingEndpoints(endpoints: readonly Endpoint[]): ServingEndpoint[] {
  const best = endpoints.reduce<EndpointClass>(
    (least, endpoint) => Math.min(least, endpointClass(endpoint)),
    UNUSABLE,
  );
  if (best === UNUSABLE) return [];
  const serving = endpoints.filter((endpoint) => endpointClass(endpoint) === best);
  const largest = serving.reduce((most, { weight }) => Math.max(most, weight), MAX_WEIGHT);
  return serving.map((endpoint) => ({
    endpoint,
    weight: Math.max(1, Math.round((endpoint.weight * MAX_WEIGHT) / largest)),
  }));
}
