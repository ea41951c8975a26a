import type { ServiceKey } from "../../shared/core/names.ts";
import { haveCommonKey, labelsText } from "./label-subset.ts";
import { type RolloutTraffic, type RouteSpec, ruleName } from "./route-spec.ts";
import { resolveServiceKey } from "./split.ts";

/** Finds Routes that select a version themselves and thereby bypass a rollout's traffic share. */

/** @returns an error message if the service's own Route overrides the rollout for all requests */
export function explainRolloutOverride(
  service: ServiceKey,
  { backends = [] }: RouteSpec,
  { to }: Pick<RolloutTraffic, "to">,
): string | undefined {
  if (!backends.some(({ subset = {}, fallback }) => !fallback && haveCommonKey(subset, to)))
    return undefined;
  return `the backends of the Route of ${service} choose by this label, in place of the rollout to ${labelsText(to)}; remove them first`;
}

/** Describes the rules of `owner` that select a retired version of `service`, or any version during a rollout. */
export function describePinnedRules(
  owner: ServiceKey,
  route: RouteSpec,
  service: ServiceKey,
  { to, percent, retired = [] }: RolloutTraffic,
): string[] {
  const uses = [
    { name: "`backends`", backends: route.backends },
    ...(route.rules ?? []).map((rule, i) => ({ ...rule, name: `rule ${ruleName(rule, i)}` })),
  ];
  return uses.flatMap(({ name, backends = [] }) => {
    const chosen = backends.flatMap(({ subset = {}, weight, service: named }) => {
      if (weight === 0 || resolveServiceKey(named, owner) !== service) return [];
      const isRetired = retired.some((labels) =>
        Object.entries(labels).every(([key, value]) => subset[key] === value),
      );
      if (isRetired) return `${labelsText(subset)}, which a rollout has retired`;
      const isPinned = percent !== undefined && haveCommonKey(subset, to);
      return isPinned ? `${labelsText(subset)}, whatever the rollout's share` : [];
    });
    return chosen.map((text) => `${name} of the Route of ${owner} chooses ${text}`);
  });
}
