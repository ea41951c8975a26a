import type { LabelSubset } from "./label-subset.ts";
import { lastResortOf } from "./last-resort.ts";
import type { ServiceRules } from "./service-rules.ts";
import type { Backend, TrafficSplit } from "./split.ts";

/** Balancers are cached by the identity of their subset. */
const subsets = new WeakMap<Backend, LabelSubset>();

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
    return lastResortOf(rules, split).rest.subset;
  const { routeLabels: labels } = backend;
  if (labels === undefined) return backend.subset;
  const except = backend.subset?.except;
  if (Object.keys(labels).length === 0 && except === undefined) return undefined;
  const subset = subsets.get(backend) ?? { labels, without: [], except };
  subsets.set(backend, subset);
  return subset;
}
