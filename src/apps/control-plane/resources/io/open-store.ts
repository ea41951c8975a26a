import { existsSync } from "node:fs";
import { join } from "node:path";
import { MeshError } from "../../../../core/model/mesh-error.ts";
import type { Clock } from "../../../../ports/clock.ts";
import type { LastGoodPolicies } from "../../../../ports/last-good-policies.ts";
import type { Log } from "../../../../ports/log.ts";
import type { PolicyStore } from "../../../../ports/policy-store.ts";
import { openPolicyFile } from "./file-store.ts";
import { lastGoodPolicyFile } from "./last-good-copy.ts";
import { memoryPolicyStore } from "./local-store.ts";
import { PolicyKv, type PolicyKvOptions } from "./nats-store.ts";

/** The policies of a single server. */
const OWN_FILE = "policies";

/** The last good copy of policies in NATS. */
const COPY_FILE = "policies-last-good";

export interface PolicySourceOptions {
  readonly stateDir: string | undefined;
  /** The cluster's policy store; `undefined` for a single server. */
  readonly cluster?: Omit<PolicyKvOptions, "lastGood" | "log" | "clock">;
  readonly clock: Clock;
  readonly log: Log;
}

/**
 * Opens the store of this server's policies. The registry's lock on the state directory protects the files
 * here from other processes.
 *
 * @throws MeshError INVALID_ARGUMENT when there are policies from two sources, because only the operator
 * knows which ones are meant.
 */
export function openPolicies({ stateDir, cluster, clock, log }: PolicySourceOptions): PolicyStore {
  const own = stateDir === undefined ? undefined : join(stateDir, OWN_FILE);
  const copy = stateDir === undefined ? undefined : join(stateDir, COPY_FILE);
  if (cluster !== undefined) {
    if (own !== undefined && existsSync(own)) throw alsoOwn(own);
    const lastGood = copy === undefined ? NO_COPY : copyAt(copy, log);
    return new PolicyKv({ ...cluster, lastGood, clock, log });
  }
  if (copy !== undefined && existsSync(copy)) throw alsoCluster(copy);
  return own === undefined ? memoryPolicyStore(clock) : openPolicyFile(own, clock);
}

const NO_COPY: LastGoodPolicies = { load: () => undefined, save: async () => undefined };

function copyAt(path: string, log: Log): LastGoodPolicies {
  return lastGoodPolicyFile(path, (reason) => log.warn({}, reason));
}

function alsoOwn(path: string): MeshError {
  return new MeshError(
    "INVALID_ARGUMENT",
    `policies have two sources: ${path}, from the time before this server joined a cluster, and NATS. Move the file away, start the server, and copy the file's policies with \`weir policy import\` and its new path`,
  );
}

function alsoCluster(path: string): MeshError {
  return new MeshError(
    "INVALID_ARGUMENT",
    `${path} contains policies of a cluster, but no NATS servers are configured: configure them again. To run this server alone, move the file away, start the server, and copy the file's policies with \`weir policy import\` and its new path`,
  );
}
