import { includesLabels, type LabelSubset } from "./label-subset.ts";
import { selectedLabels } from "./last-resort.ts";
import type { ServiceRules } from "./service-rules.ts";
import { type Backend, backendsAndFallbacks, type TrafficSplit } from "./split.ts";

/** Balancers are cached by the identity of their subset. */
const subsets = new WeakMap<Backend | ServiceRules, LabelSubset | undefined>();

/**
 * Returns the instances of another region that may replace a backend; `undefined` means all instances. The labels that
 * a rule selects still apply. The local rollout and top-level split do not, because the other region has its own,
 * but versions that the Route excludes stay excluded.
 */
export function failoverSubset(
  rules: ServiceRules,
  split: TrafficSplit,
  backend: Backend,
): LabelSubset | undefined {
  if (backend.service === rules.service && split === rules.fallback.split && !split.failsWhenEmpty)
    return withoutWithheld(rules);
  const { routeLabels: labels } = backend;
  if (labels === undefined) return backend.subset;
  if (Object.keys(labels).length === 0) return undefined;
  return subsets.getOrInsertComputed(backend, () => ({ labels, without: [] }));
}

/** Leaves out the subsets that have the weight 0 or receive mirrored requests, unless the top level selects them. */
function withoutWithheld(rules: ServiceRules): LabelSubset | undefined {
  if (subsets.has(rules)) return subsets.get(rules);
  const without = selectedLabels(rules, backendsAndFallbacks(rules.fallback.split));
  const except = rules.withheld
    .filter((labels) => !without.some((wider) => includesLabels(labels, wider)))
    .map((labels) => ({ labels, without }));
  const subset = except.length === 0 ? rules.whole.subset : { labels: {}, without: [], except };
  subsets.set(rules, subset);
  return subset;
}
