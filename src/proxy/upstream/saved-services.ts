import type { SavedService } from "../../client/last-known-good.ts";
import type { EndpointSet } from "../../discovery/core/endpoint-set.ts";
import { splitServiceKey } from "../../shared/core/names.ts";
import type { ServiceRecord } from "./service-record.ts";

/** `undefined` if there is nothing worth saving for the next run. */
export function toSavedService(
  entry: ServiceRecord & { set: EndpointSet },
): SavedService | undefined {
  const { key, set, defaults, resources, resourcesPosition, upstream } = entry;
  const resume = set.resumeToken();
  // Resources matter without endpoints too, because a Route or a failover can serve the requests.
  const isEmpty = upstream.endpointCount === 0 && !resources?.length;
  if (resume === undefined || isEmpty) return undefined;
  return {
    ...splitServiceKey(key),
    endpoints: set.endpoints(),
    resume,
    ...(defaults && { defaults }),
    ...(resources && { resources }),
    ...(resourcesPosition && { resourcesPosition }),
  };
}
