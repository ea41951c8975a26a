/** Determines where a rule's requests may go when none of its backends and fallbacks has a healthy instance. */
import type { ServiceKey } from "../../shared/core/names.ts";
import { includesLabels, type LabelSubset, labelsText } from "./label-subset.ts";
import type { Labels } from "./route-spec.ts";
import type { ServiceRules } from "./service-rules.ts";
import { atPort, type Backend, backendsAndFallbacks, type TrafficSplit } from "./split.ts";

/** Balancers are cached by the identity of their subset. */
const cache = new WeakMap<TrafficSplit, Map<string | undefined, Backend>>();

/**
 * Returns all instances that the rule itself selects at the backend's port. They include draining instances, and versions
 * without a share of a rollout, because a deployment may have stopped all others. An instance that the rule does not select
 * may hold other data, such as another customer's, and is never included.
 * @returns `undefined` if the backend has no last resort
 */
export function lastResortOf(
  rules: ServiceRules,
  split: TrafficSplit,
  backend: Backend,
): Backend | undefined {
  if (split.failsWhenEmpty || !isOwn(rules, backend)) return undefined;
  const { port } = backend;
  const byPort = cache.get(split) ?? new Map<string | undefined, Backend>();
  const known = byPort.get(port);
  if (known !== undefined) return known;
  const atSamePort = backendsAndFallbacks(split).filter((one) => one.port === port);
  const lastResort = atPort(unionOf(selectedLabels(rules, atSamePort), rules.whole), port);
  cache.set(split, byPort.set(port, lastResort));
  return lastResort;
}

const forwarded = new WeakMap<Backend, Backend>();

/** Like `lastResortOf`, for a subset of another service. Without a subset, the destination's own rules decide. */
export function forwardedLastResortOf(
  rules: ServiceRules,
  split: TrafficSplit,
  backend: Backend,
): Backend | undefined {
  const { service, subset, status } = backend;
  if (split.failsWhenEmpty || service === rules.service || !subset || status !== undefined)
    return undefined;
  return forwarded.getOrInsertComputed(backend, () => ({
    ...backend,
    subset: { ...subset, keepsDraining: true },
  }));
}

/** A rule sends requests to a draining instance in `subset` until that subset or an alternative has a healthy instance. */
export interface LastResortUse {
  readonly subset: LabelSubset;
  /** The rule's backends and fallbacks outside the subset that may take its requests. */
  readonly alternatives: readonly Backend[];
}

/**
 * Lists the last resorts that a Route has in a service.
 * @param allowsOthers whether a service other than the Route's own may replace a backend
 */
export function lastResortUsesOf(
  rules: ServiceRules,
  service: ServiceKey,
  allowsOthers: boolean,
): LastResortUse[] {
  const splits = new Set([rules.fallback, ...rules.rules].map(({ split }) => split));
  const isOwnRoute = service === rules.service;
  const resortOf = isOwnRoute ? lastResortOf : forwardedLastResortOf;
  const mayReplace = (one: Backend): boolean =>
    one.status === undefined && (one.service === rules.service ? !isOwnRoute : allowsOthers);
  return [...splits].flatMap((split) => {
    const inService = split.backends.filter((one) => one.service === service);
    const subsets = new Set(inService.map((one) => resortOf(rules, split, one)?.subset));
    const alternatives = backendsAndFallbacks(split).filter(mayReplace);
    return [...subsets].flatMap((subset) => (subset ? [{ subset, alternatives }] : []));
  });
}

/** Returns the subsets in which a draining instance may serve until the same subset has a replacement. */
export function lastResortSubsetsOf(rules: ServiceRules): LabelSubset[] {
  const uses = lastResortUsesOf(rules, rules.service, false);
  return [...new Map(uses.map(({ subset }) => [JSON.stringify(subset), subset])).values()];
}

/** Returns the distinct labels by which the Route selects those backends that are in its own service, without a rollout's labels. */
export function selectedLabels(rules: ServiceRules, backends: readonly Backend[]): Labels[] {
  const all = backends
    .filter((one) => isOwn(rules, one))
    .map(({ routeLabels, subset }) => routeLabels ?? subset?.labels ?? {});
  return [...new Map(all.map((labels) => [labelsText(labels), labels])).values()];
}

function isOwn(rules: ServiceRules, { service, status }: Backend): boolean {
  return service === rules.service && status === undefined;
}

function unionOf(selected: readonly Labels[], whole: Backend): Backend {
  if (selected.some((labels) => includesLabels(whole.subset?.labels ?? {}, labels))) return whole;
  const outside = { labels: {}, without: selected };
  const subset = { labels: {}, without: [], except: [outside], keepsDraining: true };
  // The name is a metric label, so it stays short.
  const name = `${labelsText(selected[0] ?? {})}${selected.length > 1 ? " and others" : ""}`;
  return { ...whole, subset, name };
}
