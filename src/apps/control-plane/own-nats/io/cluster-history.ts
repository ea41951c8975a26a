import { existsSync } from "node:fs";
import { join } from "node:path";
import { hasClusterResources } from "../../resources/io/open-store.ts";

/** Whether the state directory was used in a cluster. After a restore, it has the cluster's resources but no NATS data. */
export function hasRunInCluster(stateDir: string): boolean {
  return existsSync(join(stateDir, "nats")) || hasClusterResources(stateDir);
}
