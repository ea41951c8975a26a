import type { MeshIdentity } from "../../../identity/mesh-identity.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import type { Log } from "../../../shared/log/log.ts";
import type { CleanupStack } from "../../../shared/process/cleanup-stack.ts";
import type { ApplicationConfig } from "../application/config.ts";

/** Provides certificates to applications if `workloadDir` is set. The code is imported lazily. @throws MeshError */
export async function openWorkloadDir(
  { workloadDir, controlPlane: replicas }: ApplicationConfig,
  identity: MeshIdentity | undefined,
  log: Log,
  cleanup: CleanupStack,
): Promise<void> {
  if (workloadDir === undefined) return;
  if (identity === undefined)
    throw new MeshError(
      "INVALID_ARGUMENT",
      "--workload-dir needs an identity: set WEIR_JOIN to a join token",
    );
  const { openWorkloadFolders } = await import("./io/workload-folders.ts");
  await cleanup.open(
    () => openWorkloadFolders(workloadDir, { identity, replicas, log }),
    (stop) => stop(),
  );
}
