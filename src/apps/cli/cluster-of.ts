import type { ClusterSummary } from "../../api/cluster.ts";
import { MeshError } from "../../core/model/mesh-error.ts";
import type { ControlPlaneApi } from "../../ports/control-plane-api.ts";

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
