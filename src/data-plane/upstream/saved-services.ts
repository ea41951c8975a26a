import type { EndpointSet } from "../../core/discovery/endpoint-set.ts";
import { splitServiceKey } from "../../core/model/names.ts";
import type { SavedService } from "../../ports/last-known-good.ts";
import type { ServiceRecord } from "./service-record.ts";

/** A service as the next run gets it; `undefined` when that would learn nothing from it. */
export function savedService(
  entry: ServiceRecord & { set: EndpointSet },
): SavedService | undefined {
  const { key, set, defaults, resources, resourcesPosition, upstream } = entry;
  const resume = set.resumeToken();
  const isEmpty = set.endpoints().length === 0 && upstream.rules === undefined;
  if (resume === undefined || isEmpty) return undefined;
  return {
    ...{ ...splitServiceKey(key), endpoints: set.endpoints(), resume },
    ...(defaults && { defaults }),
    ...(resources && { resources }),
    ...(resourcesPosition && { resourcesPosition }),
  };
}
