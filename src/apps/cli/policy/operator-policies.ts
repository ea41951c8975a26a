import type { ControlPlaneApi } from "../../../api/control-plane-api.ts";
import { policyKey } from "../../../routing/core/service-policy.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import { type ServiceKey, serviceKey } from "../../../shared/core/names.ts";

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
  const balancing = new Map<ServiceKey, string>();
  try {
    const { policies } = await api.policies.listPolicies({ namespace });
    for (const policy of policies) {
      balancing.set(policyKey(policy), policy.balancing);
    }
  } catch (error) {
    // A caller without the permission sees no policies.
    if (!(error instanceof MeshError) || error.code !== "PERMISSION_DENIED") throw error;
  }
  return { of: ({ namespace: space, service }) => balancing.get(serviceKey(space, service)) };
}
