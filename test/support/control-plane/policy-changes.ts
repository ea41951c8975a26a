import { toPolicyRevision } from "../../../src/apps/control-plane/policies/policies.ts";
import type {
  ResourceChange,
  ResourceStore,
} from "../../../src/apps/control-plane/resources/resource-store.ts";
import type { ServiceKey } from "../../../src/shared/core/names.ts";
import { resourceKey } from "../../../src/shared/core/resource.ts";

let changeCount = 0;

export const policyKeyOf = (service: ServiceKey) => resourceKey("Policy", service);

/** Builds a change that sets a service's balancing policy, or deletes the policy if `balancing` is omitted. */
export function policyChange(
  service: ServiceKey,
  balancing?: string,
  more: Partial<ResourceChange> = {},
): ResourceChange {
  const spec = balancing === undefined ? undefined : JSON.stringify({ balancing });
  const changeId = `change-${++changeCount}`;
  return { key: policyKeyOf(service), spec, expected: "", changedBy: "ann", changeId, ...more };
}

/** Returns a service's policy revisions, newest first. */
export const policyRevisionsIn = (store: ResourceStore, service: ServiceKey) =>
  store.history.of(policyKeyOf(service)).map(toPolicyRevision);

export const balancingPolicyIn = (store: ResourceStore, service: ServiceKey) =>
  policyRevisionsIn(store, service)[0]?.policy?.balancing;
