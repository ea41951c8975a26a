import type { ServiceView } from "../discovery/core/service-view.ts";
import { compiledRulesOf } from "../discovery/view-rules.ts";
import { isInSubset } from "../routing/core/label-subset.ts";
import { lastResortSubsetsOf } from "../routing/core/last-resort.ts";
import type { ServiceRules } from "../routing/core/service-rules.ts";
import type { Endpoint } from "../shared/core/endpoint.ts";
import type { InstanceId } from "../shared/core/names.ts";

type Filter = (endpoint: Endpoint) => boolean;

/** Every acknowledgement asks again, and `ServiceView.otherSince` caches by the identity of its filter. */
const cache = new WeakMap<ServiceRules, { isAllowed: Filter | undefined; filters: Filter[] }>();

/**
 * Returns the version since which agents know a replacement for an instance in every rule that may use it;
 * `undefined` if one rule has none. Only an instance that the rule selects is a replacement.
 * @param isAllowed selects the endpoints that agents may call
 */
export function replacedSince(
  view: ServiceView,
  id: InstanceId,
  isAllowed: Filter | undefined,
): number | undefined {
  const { rules } = compiledRulesOf(view);
  const own = view.get(id);
  const filters = rules && own ? filtersOf(rules, isAllowed).filter((has) => has(own)) : [];
  if (filters.length === 0) return view.otherSince(id, isAllowed);
  const versions = filters.map((filter) => view.otherSince(id, filter));
  return versions.every((one) => one !== undefined) ? Math.max(...versions) : undefined;
}

function filtersOf(rules: ServiceRules, isAllowed: Filter | undefined): Filter[] {
  const known = cache.get(rules);
  if (known !== undefined && known.isAllowed === isAllowed) return known.filters;
  const filters = lastResortSubsetsOf(rules).map(
    (subset): Filter =>
      (one) =>
        isInSubset(one.metadata, subset) && isAllowed?.(one) !== false,
  );
  cache.set(rules, { isAllowed, filters });
  return filters;
}
