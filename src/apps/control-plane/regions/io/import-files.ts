import { rmSync } from "node:fs";
import { join } from "node:path";
import { createEndpointFile } from "../../../../client/endpoint-file/endpoint-file.ts";
import { hash64 } from "../../../../shared/core/hash.ts";
import type { Log } from "../../../../shared/log/log.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import type { ImportStore } from "../import-store.ts";

/** Uses the format of an agent's endpoints. The files never expire, because mutual TLS detects a reassigned address. */
export function importFiles(stateDir: string, clock: Clock, log: Log): ImportStore {
  const pathOf = (region: string, clusterId: string): string =>
    join(stateDir, `imports-${region}-${hash64(clusterId).toString(36)}`);
  return {
    open: (region, clusterId) =>
      createEndpointFile(
        pathOf(region, clusterId),
        clock,
        (problem) => log.warn({ region, problem }, "the saved imports of a region were not used"),
        Number.POSITIVE_INFINITY,
      ),
    remove(region, clusterId) {
      try {
        rmSync(pathOf(region, clusterId), { force: true });
      } catch (error) {
        log.warn({ region, error: String(error) }, "cannot delete the saved imports of a region");
      }
    },
  };
}
