import { MeshError, type MeshErrorCode } from "../../../core/model/mesh-error.ts";
import { type ServiceKey, serviceKey } from "../../../core/model/names.ts";
import { policyKey } from "../../../core/policies/service-policy.ts";
import type { ControlPlaneApi } from "../../../ports/control-plane-api.ts";

/** Policies that operators set; they override what instances ask for. */
export interface OperatorPolicies {
  /** `undefined` when no operator has set one. */
  of(name: { readonly namespace: string; readonly service: string }): string | undefined;
}

/** An old server has no policies, and a caller may be allowed to list services but not policies. */
const NONE_TO_SHOW: ReadonlySet<MeshErrorCode> = new Set(["UNIMPLEMENTED", "PERMISSION_DENIED"]);

/** Reads the balancing policies that operators set. @param namespace empty for every namespace. */
export async function operatorPolicies(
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
    if (!(error instanceof MeshError) || !NONE_TO_SHOW.has(error.code)) throw error;
  }
  return { of: ({ namespace: space, service }) => balancing.get(serviceKey(space, service)) };
}
