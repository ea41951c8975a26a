import type { ControlPlaneApi } from "../../../api/control-plane-api.ts";
import { policyKey } from "../../../routing/core/service-policy.ts";
import { ignoreMeshError } from "../../../shared/core/mesh-error.ts";
import { serviceKey } from "../../../shared/core/names.ts";

/** Balancing policies set by operators, which override the policies that instances register. */
export interface OperatorPolicies {
  /** `undefined` if no operator has set a policy. */
  of(name: { readonly namespace: string; readonly service: string }): string | undefined;
}

/** @param namespace empty for every namespace */
export async function fetchOperatorPolicies(
  api: ControlPlaneApi,
  namespace: string,
): Promise<OperatorPolicies> {
  // A caller without the permission sees no policies.
  const listing = await api.policies
    .listPolicies({ namespace })
    .catch(ignoreMeshError("PERMISSION_DENIED"));
  const balancing = new Map(listing?.policies.map((one) => [policyKey(one), one.balancing]));
  return { of: ({ namespace: space, service }) => balancing.get(serviceKey(space, service)) };
}
