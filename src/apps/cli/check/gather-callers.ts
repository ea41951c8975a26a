import type { ControlPlaneApi } from "../../../api/control-plane-api.ts";
import type { MeshFacts } from "../../../diagnosis/facts.ts";
import type { ReviewCallersResponse } from "../../../gen/weir/v1/route.ts";
import { ignoreMeshError } from "../../../shared/core/mesh-error.ts";

/** The timeout for querying another replica. A running replica responds within milliseconds. */
const OTHER_REPLICA_MS = 2_000;

/** Other rules report replicas that are down or outdated. */
const skipReplica = ignoreMeshError();

/** Asks every replica which settings its own callers do not honour. */
export async function gatherCallerSupport(
  api: ControlPlaneApi,
  connect: (address: string) => Promise<ControlPlaneApi>,
  namespace: string,
): Promise<MeshFacts["callerSupport"]> {
  const request = { namespace, resources: [] };
  const own = await api.routes.reviewCallers(request).catch(skipReplica);
  if (own === undefined) return undefined;
  const ask = async (address: string): Promise<ReviewCallersResponse> => {
    const other = await connect(address);
    return other.routes.reviewCallers(request, OTHER_REPLICA_MS).finally(() => other.close());
  };
  const others = await Promise.all(own.otherReplicas.map((one) => ask(one).catch(skipReplica)));
  const all = [own, ...others].flatMap((response) => response?.differences ?? []);
  return {
    differences: [...new Map(all.map((one) => [`${one.service} ${one.warning}`, one])).values()],
    isPartial: [own, ...others].some((response) => response?.truncated !== false),
  };
}
