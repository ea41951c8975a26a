import { existsSync } from "node:fs";
import { join } from "node:path";
import { hasClusterResources } from "../../resources/io/open-store.ts";

/** Whether a state directory has run in a cluster. A restored replica has no NATS data, but it has the cluster's resources. */
export function hasRunInCluster(stateDir: string): boolean {
  return existsSync(join(stateDir, "nats")) || hasClusterResources(stateDir);
}
