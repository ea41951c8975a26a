/** Closes the guarded paths of a Route's destinations for xDS clients, which evaluate only the Route that they call. */
import type { ServiceKey } from "../../shared/core/names.ts";
import { commonRequestHeaders, withRemovedHeaders } from "./guarded-route.ts";
import { type Area, areaOf, unavailableRule, withCommonPath } from "./guards-as-rules.ts";
import { commonHost, hostName, isUnderPrefix, pathOf } from "./request-match.ts";
import type { MatchSpec, RewriteSpec, RouteSpec, RuleSpec } from "./route-spec.ts";
import type { ServiceRules } from "./service-rules.ts";

/** If one match overlaps more guarded locations than this, all its requests fail. This limits the Route's size. */
const MAX_CLOSED_PER_MATCH = 64;

/**
 * Envoy rejects paths such as `/public/../admin` only in a Route that has a failing rule. This match provides that rule
 * if nothing else is closed, and no ordinary request has its path.
 */
const UNUSED_MATCH: MatchSpec = { path: { exact: "/.weir-guard" } };

/**
 * Returns the Route with failing rules for the requests that it would forward or rewrite to a guarded location, and
 * without the mirrors that would reach one. The rules may fail more requests than the guards protect, but never fewer.
 * @param destinations the guarded Routes among `route.others`
 */
export function withDestinationGuards(
  route: ServiceRules,
  destinations: readonly ServiceRules[],
): RouteSpec {
  const areas = new Map(
    destinations.map((one) => [
      one.service,
      guardedAreas([...one.guards, ...one.rules.filter(({ isGuarded }) => isGuarded)]),
    ]),
  );
  const ownAreas = guardedAreas(route.guards);
  const closedMatches = (spec: RuleSpec, services: readonly ServiceKey[]): MatchSpec[] => {
    const guarded = [...new Set(services)].flatMap((key) =>
      key === route.service && spec.rewrite ? ownAreas : (areas.get(key) ?? []),
    );
    return (spec.matches ?? [{}]).flatMap((match) => {
      const parts = guarded.flatMap((area) => guardedPart(match, spec.rewrite, area) ?? []);
      // With its own, higher precedence, a closed path would also hide the rules that outrank the forwarding match.
      return parts.length > MAX_CLOSED_PER_MATCH
        ? match
        : parts.map((part) => ({ ...part, rankedAs: match }));
    });
  };
  const closed = route.rules.map(({ spec, split }) => {
    const services = split.backends.map(({ service }) => service);
    // gRPC libraries ignore rewrites, so their requests arrive with the original path.
    const original = spec.rewrite ? closedMatches({ matches: spec.matches }, services) : [];
    const all = [...closedMatches(spec, services), ...original];
    return [...new Map(all.map((match) => [JSON.stringify(match), match])).values()];
  });
  const closesNothing = closed.every(({ length }) => length === 0);
  if (closesNothing && destinations.length === 0) return route.spec;
  const rules = route.rules.map((rule): RuleSpec => {
    const mirrored = rule.handling.mirror?.backend.service;
    const reachesGuard = mirrored !== undefined && closedMatches(rule.spec, [mirrored]).length > 0;
    const reached = [mirrored, ...rule.split.backends.map(({ service }) => service)];
    const identityHeaders = destinations
      .filter(({ service }) => reached.includes(service))
      .flatMap(
        ({ spec }) => commonRequestHeaders({ ...spec, requestHeaders: undefined })?.remove ?? [],
      );
    return {
      ...rule.spec,
      name: rule.name,
      mirror: reachesGuard ? undefined : rule.spec.mirror,
      requestHeaders: withRemovedHeaders(rule.spec.requestHeaders, identityHeaders),
    };
  });
  // A cluster is named after its first rule. The failing rules share one cluster, so they can share one unused name.
  let name = "destination-guards";
  while (rules.some((rule) => rule.name === name)) name += "-2";
  if (closesNothing) closed[0] = [UNUSED_MATCH];
  // A failing rule precedes its forwarding rule, because the first of several matches with equal precedence wins.
  const withFailing = rules.flatMap((rule, i) =>
    closed[i]?.length ? [unavailableRule({ name, matches: closed[i] }), rule] : rule,
  );
  return { ...route.spec, rules: withFailing };
}

function guardedAreas(owners: readonly { spec: Pick<RuleSpec, "matches"> }[]): Area[] {
  return owners
    .flatMap(({ spec }): readonly MatchSpec[] => spec.matches ?? [{}])
    .map((match) => areaOf({ host: match.host, path: pathOf(match) }));
}

/** Narrows `match` to the requests that lie in `guarded` after the rewrite; `undefined` if there are none. */
export function guardedPart(
  match: MatchSpec,
  rewrite: RewriteSpec | undefined,
  guarded: Area,
): MatchSpec | undefined {
  const matched = areaOf(match);
  const newHost = rewrite?.host && hostName(rewrite.host);
  // Agents apply a guard to both the original host and the rewritten host.
  const host =
    newHost && commonHost(guarded.host, newHost)
      ? matched.host
      : commonHost(guarded.host, matched.host);
  const part = host && guardedPaths(matched, rewrite ?? {}, guarded);
  return part ? { ...part, host: host === "*" ? undefined : host } : undefined;
}

function guardedPaths(
  matched: Area,
  { path, prefix }: RewriteSpec,
  guarded: Area,
): MatchSpec | undefined {
  if (path === undefined && prefix === undefined) return withCommonPath(guarded, matched);
  if (path?.includes("$")) return matched.spec;
  const rewritten = areaOf({ path: path === undefined ? { prefix } : { exact: path } });
  if (withCommonPath(guarded, rewritten) === undefined) return undefined;
  const { exact, prefix: guardedPath = exact ?? "" } = pathOf(guarded.spec);
  const newPrefix = prefix?.replace(/\/+$/, "");
  const isBelowPrefix =
    newPrefix !== undefined && guarded.path && isUnderPrefix(newPrefix, guardedPath);
  if (!isBelowPrefix || matched.isExact) return matched.spec;
  const oldPrefix = (pathOf(matched.spec).prefix ?? "").replace(/\/+$/, "");
  const original = oldPrefix + guardedPath.slice(newPrefix.length);
  return withCommonPath(areaOf({ path: { prefix: original } }), matched);
}
