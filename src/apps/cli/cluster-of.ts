import type { ControlPlaneApi } from "../../api/control-plane-api.ts";
import type { ClusterSummary } from "../../replication/cluster-status.ts";
import { MeshError } from "../../shared/core/mesh-error.ts";

/** @returns `undefined` when the server is too old to report its cluster. */
export function clusterOf(api: ControlPlaneApi): Promise<ClusterSummary | undefined> {
  return unlessUnimplemented(api.admin.listMembers({}));
}

/** @returns `undefined` when the server does not implement the RPC. */
export async function unlessUnimplemented<T>(response: Promise<T>): Promise<T | undefined> {
  try {
    return await response;
  } catch (error) {
    if (error instanceof MeshError && error.code === "UNIMPLEMENTED") return undefined;
    throw error;
  }
}
