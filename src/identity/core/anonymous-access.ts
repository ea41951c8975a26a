import type { DeliveredResource } from "../../shared/core/resource.ts";
import { readAccessSpec } from "./access-rules.ts";
import { deliveredAccess } from "./namespace-access.ts";

/** Explains why a service's inbound ports reject every call of an external registry's clients, which have no identity. */
export function whyAnonymousIsRefused(
  resources: readonly DeliveredResource[] | undefined,
  meshMode: string | undefined,
): string | undefined {
  const { ofService, ofNamespace } = deliveredAccess(resources);
  const [own, boundary] = [readAccessSpec(ofService), readAccessSpec(ofNamespace)];
  if ((own?.mode ?? meshMode) === "strict")
    return "strict mode rejects callers without an identity; set mode: permissive in the service's Access resource";
  if (boundary?.allow?.every(({ anonymous }) => !anonymous))
    return "its namespace rejects callers without an identity; add an exception with anonymous: true to the NamespaceAccess resource";
  if (!own?.audit && own?.allow?.every(({ anonymous }) => !anonymous))
    return "its access rules reject callers without an identity; add a rule with anonymous: true to the service's Access resource";
  return undefined;
}
