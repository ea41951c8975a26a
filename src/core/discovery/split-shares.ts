import { endpointClass, ORDINARY } from "../balancing/endpoint-class.ts";
import type { Endpoint } from "../model/endpoint.ts";
import { isInSubset } from "../routing/label-subset.ts";
import type { ServiceRules } from "../routing/service-rules.ts";
import type { Backend, Split } from "../routing/split.ts";
import { withWeight } from "./weighted-endpoint.ts";

/**
 * A split is one cluster, whose endpoints have the weights that give each backend its share. So a share and the instances
 * that take it change in one message, an empty or dead backend fails no request, and a proxy needs no route from Weir to
 * follow the split of a whole service.
 */

/** An endpoint's part in a split. */
export interface Share {
  readonly backend: string;
  /** 0 for the first priority of its backend. */
  readonly priority: number;
  readonly weight: number;
}

/** Of one priority: fine enough for a hundredth of a percent, and far below the 32 bits that weights may add up to. */
const TOTAL_WEIGHT = 1_000_000;

/** The split of the rule with this name. Any other name stands for the service's own split. */
export function splitNamed(rules: ServiceRules, name: string | undefined): Split {
  return (rules.rules.find((rule) => rule.name === name) ?? rules.fallback).split;
}

/**
 * @param name of a split of `rules`; any other stands for the service's own
 * @returns the endpoints that take part; `undefined` when all do, with their own weights
 */
export function sharesOf(
  endpoints: readonly Endpoint[],
  rules: ServiceRules,
  name: string | undefined,
): ReadonlyMap<Endpoint, Share> | undefined {
  const split = splitNamed(rules, name);
  const healthy = endpoints.filter((one) => endpointClass(one) === ORDINARY);
  const serving = (backends: readonly Backend[]): Backend[] =>
    backends.filter(
      ({ service, subset }) =>
        service === rules.service && healthy.some(({ metadata }) => isInSubset(metadata, subset)),
    );
  let backends = serving(split.backends);
  if (backends.length === 0 && split.failsWhenEmpty) return new Map();
  if (backends.length === 0) backends = serving(rules.fallback.split.backends);
  if (backends.every(({ subset }) => subset === undefined)) return undefined;
  const total = backends.reduce((sum, { weight }) => sum + weight, 0);
  const shares = new Map<Endpoint, Share>();
  for (const backend of backends) {
    const members = endpoints.filter(({ metadata }) => isInSubset(metadata, backend.subset));
    divide(members, backend.name, (TOTAL_WEIGHT * backend.weight) / total, shares);
  }
  return shares;
}

/** With the weights that a rollout gives them: 0 for a retired version, and at most 10,000. @param rules of the rollout alone */
export function byRollout(
  endpoints: readonly Endpoint[],
  rules: ServiceRules | undefined,
): readonly Endpoint[] {
  const shares = rules && sharesOf(endpoints, rules, undefined);
  if (shares === undefined) return endpoints;
  const isSplit = rules?.rollout?.percent !== undefined;
  return endpoints.map((endpoint) => {
    const share = shares.get(endpoint);
    if (share === undefined) return withWeight(endpoint, 0);
    if (!isSplit || endpoint.weight === 0) return endpoint;
    const weight = Math.ceil((10_000 * Math.min(share.weight, TOTAL_WEIGHT)) / TOTAL_WEIGHT);
    return withWeight(endpoint, weight);
  });
}

function divide(
  members: readonly Endpoint[],
  backend: string,
  total: number,
  shares: Map<Endpoint, Share>,
): void {
  const weights = new Map<number, number>();
  for (const { priority, weight } of members.filter((one) => endpointClass(one) === ORDINARY))
    weights.set(priority, (weights.get(priority) ?? 0) + weight);
  const priorities = [...weights.keys()].sort((a, b) => a - b);
  for (const member of members) {
    const own =
      (total * member.weight) / (weights.get(member.priority) ?? Number.POSITIVE_INFINITY);
    const first = shares.get(member);
    const priority = Math.max(0, priorities.indexOf(member.priority));
    const weight = Math.max(1, Math.round(own)) + (first?.weight ?? 0);
    shares.set(member, { backend, priority, ...first, weight });
  }
}
