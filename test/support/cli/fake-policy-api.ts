import type { ControlPlaneApi } from "../../../src/api/control-plane-api.ts";
import type { Policy } from "../../../src/gen/weir/v1/policy.ts";
import type { ServicePolicy } from "../../../src/routing/core/service-policy.ts";
import { MeshError } from "../../../src/shared/core/mesh-error.ts";

type Api = ControlPlaneApi["policies"];

/** A fake policy API that records calls. `present` holds its policies, where an empty etag means deleted. */
export class FakePolicyApi implements Api {
  readonly calls: string[] = [];
  present: Policy[] = [];
  warning = "";

  applyPolicy: Api["applyPolicy"] = async ({ policy, ...change }) => {
    if (policy === undefined) throw new MeshError("INVALID_ARGUMENT", "no policy");
    const { namespace, service, balancing, etag } = policy;
    this.calls.push(`apply ${namespace}/${service} ${balancing} ${said({ ...change, etag })}`);
    const isThere = this.present.some((one) => one.service === service);
    if (etag === "none" && isThere) throw new MeshError("ETAG_MISMATCH", "it is there");
    return { policy: aStoredPolicy({ namespace, service, balancing }), warning: this.warning };
  };

  getPolicy: Api["getPolicy"] = async ({ service }) => {
    const policy = this.present.find((one) => one.service === service);
    if (policy === undefined) throw new MeshError("POLICY_NOT_FOUND", "no policy");
    return { policy };
  };

  listPolicies: Api["listPolicies"] = async ({ namespace }) => {
    this.calls.push(`list ${namespace}`);
    return { policies: this.present };
  };

  deletePolicy: Api["deletePolicy"] = async ({ namespace, service, ...change }) => {
    this.calls.push(`delete ${namespace}/${service} ${said(change)}`);
    return {};
  };

  listPolicyRevisions: Api["listPolicyRevisions"] = async () => ({
    revisions: this.present.map((policy) => ({ policy, deleted: policy.etag === "" })),
  });

  rollbackPolicy: Api["rollbackPolicy"] = async ({ namespace, service, revision, ...change }) => {
    this.calls.push(`rollback ${namespace}/${service} ${revision} ${said(change)}`);
    return {
      policy: aStoredPolicy({ namespace, service, balancing: "random" }),
      warning: this.warning,
    };
  };
}

export function aStoredPolicy(policy: ServicePolicy, more: Partial<Policy> = {}): Policy {
  const changedAt = new Date(1_700_000_000_000);
  return { ...policy, etag: "e-7", revision: 7n, changedAt, changedBy: "ann", ...more };
}

function said(change: { etag: string; validateOnly: boolean; requestId: string }): string {
  return `"${change.etag}"${change.validateOnly ? " dry" : ""} ${change.requestId}`;
}
