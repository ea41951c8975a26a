import {
  hasFilterFields,
  hasGuardFields,
  hasGuards,
  withoutFilterFields,
  withoutGuardFields,
} from "../../../routing/core/guarded-route.ts";
import { hasBufferFields, withoutBufferFields } from "../../../routing/core/route-buffers.ts";
import { hasFallbackFields, withoutFallbacks } from "../../../routing/core/route-fallbacks.ts";
import {
  BUFFERED_ROUTE_KIND,
  FALLBACK_ROUTE_KIND,
  FILTERED_ROUTE_KIND,
  GUARDED_ROUTE_KIND,
  ROUTE_KIND,
  type RouteSpec,
} from "../../../routing/core/route-spec.ts";
import { referencedGroupNumbers } from "../../../routing/core/rule-path.ts";
import { compileRules } from "../../../routing/core/service-rules.ts";
import { resolveServiceKey } from "../../../routing/core/split.ts";
import { routeSchema, SPEC_VALUE_PARSERS } from "../../../routing/schema/route-schema.ts";
import { headerChangeProblem } from "../../../routing/schema/rule-parts.ts";
import type { ResourceKind } from "../resources/kind.ts";
import { GUARD_ADVICE, openedPaths } from "./core/bypassed-guards.ts";
import { meshHostWarnings } from "./core/gateway-review.ts";

/** Keeps the refusal readable when many rules have the same mistake. */
const MAX_OPENED_PATHS = 3;

export const ROUTE: ResourceKind<RouteSpec> = {
  name: ROUTE_KIND,
  description:
    "Routing rules that select the instances for each request to a service, and control how the request is sent.",
  schema: routeSchema,
  isForAgents: true,
  capability: "routes",
  capabilityOf(json) {
    const spec: RouteSpec = JSON.parse(json);
    if (hasBufferFields(spec)) return "route-buffers";
    if (hasFallbackFields(spec)) return "route-fallbacks";
    if (hasGuardFields(spec)) return "route-guards";
    if (hasFilterFields(spec) || usesGroups(spec)) return "route-filters";
    return hasLaterFields(spec) ? "route-backends" : undefined;
  },
  // Agents save the Route's variants for all releases. So a downgraded agent that starts from the saved file also
  // rejects requests to restricted rules.
  deliveredAs(json) {
    const { data } = routeSchema.safeParse(JSON.parse(json));
    return data && formsOf(data, json);
  },
  violationsFor: ({ backends = [] }, own) =>
    backends.flatMap(({ service, fallback }, i) =>
      fallback || resolveServiceKey(service, own) === own
        ? []
        : {
            field: `spec.backends[${i}].service`,
            description: `must be ${own}; only a fallback or the backend of a rule can be another service`,
          },
    ),
  dangersOf(spec, service) {
    if (!hasGuards(spec)) return [];
    const rules = compileRules(service, spec, undefined, SPEC_VALUE_PARSERS);
    const opened = openedPaths(rules).slice(0, MAX_OPENED_PATHS);
    return [
      ...meshHostWarnings(rules),
      ...(opened.length === 0 ? [] : [[...opened, GUARD_ADVICE].join("; ")]),
    ];
  },
  needsNoInstances: ({ backends: top = [], rules = [] }) =>
    top.some(({ fallback, service }) => fallback && service) ||
    rules.some(
      ({ redirect, response, backends }) =>
        redirect ?? response ?? backends?.some((one) => one.service ?? one.status),
    ),
};

/** Returns the variants of a Route, by kind. */
function formsOf(route: RouteSpec, json = JSON.stringify(route)): Record<string, string> {
  if (hasBufferFields(route))
    return { ...formsOf(withoutBufferFields(route)), [BUFFERED_ROUTE_KIND]: json };
  if (hasFallbackFields(route))
    return { ...formsOf(withoutFallbacks(route)), [FALLBACK_ROUTE_KIND]: json };
  if (!(hasFilterFields(route) || hasGuardFields(route))) return { [ROUTE_KIND]: json };
  const plain = { [ROUTE_KIND]: earlierForm(withoutFilterFields(route)) };
  if (!hasGuardFields(route)) return { ...plain, [FILTERED_ROUTE_KIND]: json };
  const filtered = earlierForm(withoutGuardFields(route));
  return { ...plain, [FILTERED_ROUTE_KIND]: filtered, [GUARDED_ROUTE_KIND]: json };
}

/**
 * Serializes a Route for an earlier release, dropping protected headers (such as `proxy-user`) from `remove` lists.
 * Otherwise an agent would reject the Route and keep its previous rules, which lack the access restrictions.
 */
function earlierForm(route: RouteSpec): string {
  return JSON.stringify(route, (key, value: unknown) =>
    key === "remove" && Array.isArray(value)
      ? value.filter((name) => !headerChangeProblem(name))
      : value,
  );
}

function usesGroups({ rules = [] }: RouteSpec): boolean {
  return rules.some(
    (rule) =>
      referencedGroupNumbers(rule).length > 0 && rule.matches?.some(({ path }) => path?.regex),
  );
}

function hasLaterFields({ managedBy, rules = [] }: RouteSpec): boolean {
  return (
    managedBy !== undefined ||
    rules.some(
      ({ backends, mirror }) => mirror?.port ?? backends?.some((one) => one.port ?? one.status),
    )
  );
}
