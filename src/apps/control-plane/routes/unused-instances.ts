import { selectLevels } from "../../../balancing/core/candidates.ts";
import { EndpointLoad } from "../../../balancing/core/endpoint-load.ts";
import { whyNotCandidate } from "../../../balancing/core/reason.ts";
import { isExternal } from "../../../discovery/core/external-view.ts";
import type { ServiceView } from "../../../discovery/core/service-view.ts";
import { compiledRulesOf } from "../../../discovery/view-rules.ts";
import { isInSubset, type LabelSubset } from "../../../routing/core/label-subset.ts";
import type { CompiledRule, ServiceRules } from "../../../routing/core/service-rules.ts";
import { servingBackends } from "../../../routing/core/serving-backends.ts";
import { type Backend, isSelectedByRoute } from "../../../routing/core/split.ts";
import type { Endpoint } from "../../../shared/core/endpoint.ts";
import { transportRulesOf } from "../service-access/transport-rules.ts";
import { healthyEndpointCount, isTcpOnly } from "./core/review.ts";

/** The limit on a Route's backends times its instances. Above it, the comparison would block the replica for too long. */
const MAX_COMPARISONS = 200_000;

/**
 * Explains which instances a caller without a request history does not use. A replica cannot know the reasons that
 * depend on the caller, such as its zone, its ejections or another service's Route.
 * @param meshMode `undefined` in a cluster without identities
 * @returns the reasons by instance id
 */
export function explainUnusedInstances(
  view: ServiceView,
  meshMode: string | undefined,
): ReadonlyMap<string, string> {
  const all = view.endpoints();
  if (isExternal(view))
    return new Map(
      all.map(({ id }) => [id, "callers use the ExternalService's endpoints instead"]),
    );
  const { isAllowed = () => true } = transportRulesOf(view.resources, meshMode);
  const allowed = all.filter(isAllowed);
  const { rules } = compiledRulesOf(view);
  const reasons =
    rules === undefined ? balancingReasons(allowed, [undefined]) : routingReasons(rules, allowed);
  for (const { id } of all.filter((one) => !isAllowed(one)))
    reasons.set(id, "it has no mutual TLS, and callers send no plaintext in strict mode");
  return reasons;
}

function routingReasons(rules: ServiceRules, endpoints: readonly Endpoint[]): Map<string, string> {
  const applied = appliedRules(rules, endpoints);
  const backendCount = applied.reduce((sum, { split }) => sum + split.backends.length, 0);
  if (backendCount * endpoints.length > MAX_COMPARISONS) return new Map();
  const healthy = new Map<LabelSubset | undefined, boolean>();
  // Another service counts as down, so that no reason depends on a service that the reader may not see.
  const canServe = (backend: Backend): boolean => {
    if (backend.service !== rules.service) return false;
    return healthy.getOrInsertComputed(
      backend.subset,
      () => healthyEndpointCount(backend, endpoints) > 0,
    );
  };
  const isOwn = ({ service }: Backend): boolean => service === rules.service;
  const serving = [
    ...new Set(applied.flatMap((rule) => servingBackends(rules, rule, canServe))),
  ].filter(isOwn);
  const fallbacks = applied.flatMap(({ split }) => split.fallbacks).filter(isOwn);
  const subsets = [...new Set(serving.map(({ subset }) => subset))];
  const reasons = balancingReasons(endpoints, subsets);
  for (const { id, metadata } of endpoints) {
    if (subsets.some((subset) => isInSubset(metadata, subset))) continue;
    if (serving.some((backend) => isSelectedByRoute(backend, metadata)))
      reasons.set(id, "the rollout gives its version no share");
    else if (fallbacks.some(({ subset }) => isInSubset(metadata, subset)))
      reasons.set(id, "it is a fallback of the Route, and the preferred backends can serve");
    else reasons.set(id, "the service's Route gives it no share");
  }
  return reasons;
}

/** Connections to a TCP port use only the Route's top-level backends, which a rule without conditions hides from requests. */
function appliedRules(
  { rules, fallback }: ServiceRules,
  endpoints: readonly Endpoint[],
): readonly CompiledRule[] {
  if (isTcpOnly(endpoints)) return [fallback];
  const hasTcp = endpoints.some(({ ports }) => ports.some(({ protocol }) => protocol === "tcp"));
  const hasCatchAll = rules.some(({ spec }) => spec.matches === undefined);
  return hasCatchAll && !hasTcp ? rules : [...rules, fallback];
}

/** Each subset is balanced on its own, so a backup that is alone in one subset is in use. */
function balancingReasons(
  endpoints: readonly Endpoint[],
  subsets: readonly (LabelSubset | undefined)[],
): Map<string, string> {
  const all = endpoints.map((endpoint) => new EndpointLoad(endpoint));
  const reasons = new Map<string, string>();
  const used = new Set<EndpointLoad>();
  for (const subset of subsets) {
    const loads = all.filter(({ endpoint }) => isInSubset(endpoint.metadata, subset));
    const candidates = selectLevels(loads).flatMap((level) => level.loads);
    for (const load of candidates) used.add(load);
    for (const load of loads.filter((one) => !used.has(one)))
      reasons.set(load.endpoint.id, whyNotCandidate(load, candidates[0], 0).why);
  }
  for (const { endpoint } of used) reasons.delete(endpoint.id);
  return reasons;
}
