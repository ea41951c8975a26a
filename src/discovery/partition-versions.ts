import type { Registry } from "../registry/core/registry.ts";
import type { RegistryObserver } from "../registry/core/registry-listener.ts";
import { ServedEndpoint } from "../registry/core/served-endpoint.ts";
import type { Discovery } from "./discovery.ts";

/**
 * While the replica is partitioned, republishes a process that registers again, even with unchanged content, which
 * normally causes no update. An agent may hold a different state from another replica until the agent sees the higher
 * content version.
 */
export function partitionRepublisher(registry: Registry, discovery: Discovery): RegistryObserver {
  return {
    written(key, id) {
      const record = discovery.isCutOff ? registry.services.get(key)?.records.get(id) : undefined;
      if (record !== undefined) discovery.republish(key, new ServedEndpoint(record.process));
    },
  };
}
