import type { AdminPages } from "../../../api/admin-pages.ts";
import type { PolicyService } from "../../../api/policy-service.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";
import type { HttpAnswer } from "../../../shared/http/http-answer.ts";
import type { Principal } from "../../../shared/listener/authorizer.ts";

/** Serves `/policy?service=NAME`: the service's balancing policy, or an empty object if there is none. */
export function policyPage(
  policies: PolicyService,
  caller: Principal,
  key: ServiceKey,
): HttpAnswer<AdminPages["policy?"]> {
  try {
    const { policy, revision, changedAtMs, changedBy } = policies.get(caller, key);
    const body = { balancing: policy?.balancing, revision, changedAtMs, changedBy };
    return { status: 200, body };
  } catch (error) {
    // NOT_SYNCED also yields an empty object, because the page shows only the policy that this replica applies.
    if (error instanceof MeshError && ["POLICY_NOT_FOUND", "NOT_SYNCED"].includes(error.code)) {
      return { status: 200, body: {} };
    }
    throw error;
  }
}
