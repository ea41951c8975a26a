/** Determines where a rule's requests may go when none of its backends has a healthy instance. */
import { includesLabels, type LabelSubset, labelsText } from "./label-subset.ts";
import type { Labels } from "./route-spec.ts";
import type { ServiceRules } from "./service-rules.ts";
import { atPort, type Backend, backendsAndFallbacks, type TrafficSplit } from "./split.ts";

/** The Route's top-level backends and fallbacks, and then `rest`, all without the versions that the Route excludes. */
export interface LastResort extends Pick<TrafficSplit, "fallbacks"> {
  readonly backends: readonly Backend[];
  /** Includes versions without a share of a rollout, because a deployment may have stopped all other versions. */
  readonly rest: Backend;
}

/** Balancers are cached by the identity of their subset. */
const cache = new WeakMap<TrafficSplit, Map<string | undefined, LastResort>>();

/** @param port the port that the rule selected for the request */
export function lastResortOf(rules: ServiceRules, split: TrafficSplit, port?: string): LastResort {
  const byPort = cache.get(split) ?? new Map<string | undefined, LastResort>();
  const known = byPort.get(port);
  if (known !== undefined) return known;
  const except = exclusionsOf(rules, split);
  const narrow = (backend: Backend): Backend => {
    if (backend.service !== rules.service) return backend;
    const narrowed = excluding(backend, except, backend === rules.whole);
    return backend.port === undefined ? atPort(narrowed, port) : narrowed;
  };
  const { backends, fallbacks } = rules.fallback.split;
  const lastResort = {
    backends: backends.map(narrow),
    fallbacks: fallbacks.map(narrow),
    rest: narrow(rules.whole),
  };
  cache.set(split, byPort.set(port, lastResort));
  return lastResort;
}

/** Returns the subsets in which a draining instance serves until the same subset has a replacement. */
export function lastResortSubsetsOf(rules: ServiceRules): LabelSubset[] {
  const subsets = new Map<string, LabelSubset>();
  for (const { split } of [rules.fallback, ...rules.rules]) {
    if (!split.backends.some((one) => one.service === rules.service && !one.status)) continue;
    const { subset } = lastResortOf(rules, split).rest;
    if (subset !== undefined && !split.failsWhenEmpty) subsets.set(JSON.stringify(subset), subset);
  }
  return [...subsets.values()];
}

function exclusionsOf(rules: ServiceRules, split: TrafficSplit): LabelSubset[] {
  const selectedBy = (one: TrafficSplit): Labels[] =>
    backendsAndFallbacks(one)
      .filter(({ service, status }) => service === rules.service && status === undefined)
      .map(({ routeLabels, subset }) => routeLabels ?? subset?.labels ?? {});
  const ofRule = selectedBy(split);
  // The top level releases a version only by selecting it, and never against the rule's own weight of 0.
  const ofRoute = selectedBy(rules.fallback.split).filter((labels) => labelsText(labels) !== "");
  const own = new Set(split.weightless.map(labelsText));
  return rules.withheld
    .map((labels) => ({
      labels,
      without: own.has(labelsText(labels)) ? ofRule : [...ofRule, ...ofRoute],
    }))
    .filter(({ labels, without }) => !without.some((wider) => includesLabels(labels, wider)));
}

function excluding(
  backend: Backend,
  except: readonly LabelSubset[],
  keepsDraining: boolean,
): Backend {
  const [first, ...more] = except;
  if (first === undefined) return backend;
  const subset = { labels: {}, without: [], ...backend.subset, except, keepsDraining };
  if (backend.subset !== undefined) return { ...backend, subset };
  const name = `all except ${labelsText(first.labels)}${more.length > 0 ? " and others" : ""}`;
  return { ...backend, subset, name };
}
