import type { Policy, PolicyServiceServer } from "../../gen/weir/v1/policy.ts";
import type { ServicePolicy } from "../../routing/core/service-policy.ts";
import { policyRevisionToWire, policyToWire } from "../../routing/policy-wire.ts";
import { checkRegistrationId } from "../../shared/core/validate-names.ts";
import { invalidArgument } from "../../shared/core/violations.ts";
import { unaryHandler } from "../../shared/grpc/server/handler.ts";
import { safeIntegerFromWire } from "../../shared/wire/parts.ts";
import type { PolicyChangeInput, PolicyService } from "../policy-service.ts";
import { pageFromWire, serviceKeyFromWire, serviceNameFromWire } from "./lease-keys.ts";

interface ChangeFields {
  readonly etag: string;
  readonly validateOnly: boolean;
  readonly requestId: string;
}

export function policyHandlers(policies: PolicyService): PolicyServiceServer {
  return {
    applyPolicy: unaryHandler(async ({ policy, ...request }, { principal }) => {
      const change = changeFromWire({ ...request, etag: policy?.etag ?? "" });
      const stored = await policies.apply(principal, policyFromWire(policy), change);
      return { policy: policyToWire(stored), warning: policies.warning };
    }),
    getPolicy: unaryHandler((request, { principal }) => ({
      policy: policyToWire(policies.get(principal, serviceKeyFromWire(request))),
    })),
    listPolicies: unaryHandler((request, { principal }) => {
      const page = policies.list(principal, request.namespace, pageFromWire(request));
      return { policies: page.items.map(policyToWire), nextPageToken: page.nextPageToken };
    }),
    deletePolicy: unaryHandler(async (request, { principal }) => {
      await policies.delete(principal, serviceKeyFromWire(request), changeFromWire(request));
      return {};
    }),
    listPolicyRevisions: unaryHandler(async (request, { principal }) => {
      const history = await policies.history(principal, serviceKeyFromWire(request));
      return { revisions: history.map(policyRevisionToWire) };
    }),
    rollbackPolicy: unaryHandler(async (request, { principal }) => {
      const key = serviceKeyFromWire(request);
      const revision = safeIntegerFromWire(request.revision, "revision");
      const stored = await policies.rollback(principal, key, revision, changeFromWire(request));
      return { policy: policyToWire(stored), warning: policies.warning };
    }),
  };
}

/** Validates only the name; the store validates the settings. @throws MeshError INVALID_ARGUMENT */
function policyFromWire(message: Policy | undefined): ServicePolicy {
  if (message === undefined) {
    throw invalidArgument([{ field: "policy", description: "is missing; say what should hold" }]);
  }
  return { ...serviceNameFromWire(message, "policy."), balancing: message.balancing };
}

/** @throws MeshError INVALID_ARGUMENT */
export function changeFromWire({ etag, validateOnly, requestId }: ChangeFields): PolicyChangeInput {
  const violations = checkRegistrationId(undefined, "request_id", requestId);
  if (violations !== undefined) throw invalidArgument(violations);
  return { etag, isValidateOnly: validateOnly, requestId };
}
