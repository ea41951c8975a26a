import { splitSharesOf } from "../../../../discovery/core/split-shares.ts";
import { withWeight } from "../../../../discovery/core/weighted-endpoint.ts";
import type { ServiceRules } from "../../../../routing/core/service-rules.ts";
import type { Endpoint } from "../../../../shared/core/endpoint.ts";
import { acceptsForeignCallers } from "../../../../shared/core/regions.ts";

const MAX_WEIGHT = 10_000;

export function isExportable(endpoint: Endpoint): boolean {
  return acceptsForeignCallers(endpoint) && endpoint.address.kind !== "unix";
}

/** Other regions do not receive the service's rules, so the weights express its rollout and its top-level split. */
export function exportedEndpoints(
  all: readonly Endpoint[],
  rules: ServiceRules | undefined,
): Endpoint[] {
  const endpoints = all.filter(isExportable);
  const shares = rules && splitSharesOf(endpoints, rules, undefined);
  if (shares === undefined) return endpoints;
  const largest = [...shares.values()].reduce((most, { weight }) => Math.max(most, weight), 1);
  return endpoints.map((endpoint) => {
    const { weight: share = 0, priority } = shares.get(endpoint) ?? {};
    const weight = endpoint.weight === 0 ? 0 : Math.ceil((MAX_WEIGHT * share) / largest);
    return withWeight(endpoint, weight, priority);
  });
}
