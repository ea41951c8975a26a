import type { Registry } from "../registry/core/registry.ts";
import type { RegistryObserver } from "../registry/core/registry-listener.ts";
import { ServedEndpoint } from "../registry/core/served-endpoint.ts";
import type { Discovery } from "./discovery.ts";

/**
 * A process that registers again with the same content normally causes no update. A partitioned replica publishes its higher content
 * version anyway, because an agent may hold a different state from another replica until it sees that version.
 */
export function partitionVersions(registry: Registry, discovery: Discovery): RegistryObserver {
  return {
    written(key, id) {
      const record = discovery.isCutOff ? registry.services.get(key)?.records.get(id) : undefined;
      if (record !== undefined) discovery.republish(key, new ServedEndpoint(record.process));
    },
  };
}
