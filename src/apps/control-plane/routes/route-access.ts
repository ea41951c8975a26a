import { calledEndpointsOf } from "../../../discovery/core/external-view.ts";
import type { Discovery } from "../../../discovery/discovery.ts";
import { compiledRulesOf } from "../../../discovery/view-rules.ts";
import type {
  ExplainRouteRequest,
  ExplainRouteResponse,
  RouteStep,
} from "../../../gen/weir/v1/route.ts";
import { notSyncedError } from "../../../registry/find-record.ts";
import {
  decideRoute,
  type RoutingContext,
  type RoutingDecision,
  stickyKeyOf,
} from "../../../routing/core/decide.ts";
import { checkEntry } from "../../../routing/core/guard-checks.ts";
import { describePinnedRules } from "../../../routing/core/pinned-versions.ts";
import { headerOrCookieValue, type RouteRequest } from "../../../routing/core/request-match.ts";
import { withoutQuery } from "../../../routing/core/request-target.ts";
import { GUARD_FIELDS } from "../../../routing/core/route-fields.ts";
import { ROUTE_KIND } from "../../../routing/core/route-spec.ts";
import type { AppliedFilter, ServiceRules } from "../../../routing/core/service-rules.ts";
import { backendsAndFallbacks, resolveServiceKey } from "../../../routing/core/split.ts";
import { readRules, routingResources } from "../../../routing/schema/route-documents.ts";
import { SPEC_VALUE_PARSERS } from "../../../routing/schema/route-schema.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";
import { invalidArgument } from "../../../shared/core/violations.ts";
import type { Regions } from "../regions/regions.ts";
import { checkSpec } from "../resources/specs.ts";
import type { Guard } from "../rights/guard.ts";
import { reviewResources, reviewServices } from "./callers/caller-review.ts";
import { type CallerSources, connectedCallers } from "./callers/connected-callers.ts";
import { describeDifferences } from "./callers/describe-differences.ts";
import { routeDifferences } from "./callers/route-differences.ts";
import { GUARD_ADVICE, guardBypassWarnings } from "./core/bypassed-guards.ts";
import {
  meshHostWarnings,
  placeholderWarnings,
  scopeSyntaxWarnings,
  shadowedPageWarnings,
  unservedHostWarnings,
} from "./core/gateway-review.ts";
import { idleSettingWarnings } from "./core/idle-settings.ts";
import {
  type EndpointsLookup,
  emptyBackendWarnings,
  healthyEndpointCount,
  isTcpOnly,
  missingPortWarnings,
  regexSyntaxWarnings,
  shadowedRuleWarnings,
  tcpOnlyWarnings,
  timeoutWarnings,
  unusedFieldWarnings,
  weakGuardWarnings,
} from "./core/review.ts";
import { xdsGuardWarnings } from "./core/xds-guards.ts";
import { ROUTE } from "./route-kind.ts";
import type { RouteService } from "./route-service.ts";

/** Limits the output when many rules have the same mistake. */
const MAX_WARNINGS = 50;

/** Keeps a response below gRPC's limit of 4 MiB. */
const MAX_DIFFERENCES = 1_000;

interface Parts extends CallerSources {
  readonly replicaId: string;
  readonly regions: Pick<Regions, "imports">;
}

/** Reveals only services that the caller may list. */
export function routeAccess(guard: Guard, parts: Parts): RouteService {
  const { discovery, regions, watches, replicaId } = parts;
  const otherReplicas = (): string[] =>
    watches.peers().flatMap((peer) => (peer.replicaId === replicaId ? [] : peer.address));
  return {
    reviewCallers(caller, namespace, resources) {
      if (resources.length === 0) guard.allowAll(caller, "list", namespace);
      for (const { service } of resources) guard.allow(caller, "list", service);
      const isAsked = (view: { readonly namespace: string }): boolean =>
        namespace === "" || view.namespace === namespace;
      const found =
        resources.length === 0
          ? reviewServices(parts, discovery.views().filter(isAsked))
          : reviewResources(parts, resources);
      found.sort((a, b) => Number(a.minor || a.unconfirmed) - Number(b.minor || b.unconfirmed));
      return {
        differences: found.slice(0, MAX_DIFFERENCES),
        truncated: found.length > MAX_DIFFERENCES,
        otherReplicas: otherReplicas(),
      };
    },
    explain(caller, service, request) {
      guard.allow(caller, "list", service);
      const viewOf = (key: ServiceKey) =>
        guard.may(caller, "list", key) ? regions.imports.findCallable(key) : undefined;
      if (viewOf(service)?.exists !== true) {
        if (!discovery.knowledge.canReportNotFound) throw notSyncedError(service);
        throw new MeshError(
          "SERVICE_NOT_FOUND",
          `${service} is not known; check the name with \`weir services\``,
        );
      }
      return explainRouteRequest(service, request, viewOf);
    },
    review(caller, service, json) {
      guard.allow(caller, "list", service);
      const spec = checkSpec(ROUTE, json, service);
      if (typeof spec !== "string") throw invalidArgument(spec);
      const rules = readRules(service, [{ kind: ROUTE_KIND, spec }]);
      if (typeof rules !== "object")
        throw invalidArgument([{ field: "spec", description: `${rules}` }]);
      const viewOf = (key: ServiceKey) =>
        guard.may(caller, "list", key) ? regions.imports.findCallable(key) : undefined;
      const endpointsOf: EndpointsLookup = (key) => {
        const view = regions.imports.findCallable(key);
        const isJudged = discovery.isSettled && guard.may(caller, "list", key);
        // Skip a backend service with its own routing rules, because it may work without instances.
        const hasRules = key !== service && routingResources(view?.resources).length > 0;
        return isJudged && !hasRules ? (calledEndpointsOf(view) ?? []) : undefined;
      };
      const rulesOf = (key: ServiceKey): ServiceRules | undefined => {
        const view = viewOf(key);
        return view && compiledRulesOf(view).rules;
      };
      // Only a guarded Route needs a search of the whole mesh, for the Routes that lead to it.
      const related = rules.isGuarded ? discovery.views().map(({ key }) => key) : rules.others;
      const otherRoutes = related.flatMap((key) => (key === service ? [] : (rulesOf(key) ?? [])));
      const warnings = [
        ...callerWarnings(rules, otherRoutes, parts),
        ...[service, ...rules.others].flatMap((key) => {
          const { rollout } = rulesOf(key) ?? {};
          return rollout === undefined
            ? []
            : describePinnedRules(service, rules.spec, key, rollout);
        }),
        ...regexSyntaxWarnings(rules),
        ...weakGuardWarnings(rules, (key) => calledEndpointsOf(viewOf(key)), endpointsOf),
        ...unusedFieldWarnings(rules, (key) => calledEndpointsOf(viewOf(key))),
        ...unservedHostWarnings(rules, (key) => calledEndpointsOf(viewOf(key))),
        ...scopeSyntaxWarnings(rules),
        ...shadowedPageWarnings(rules, SPEC_VALUE_PARSERS),
        ...placeholderWarnings(rules),
        ...shadowedRuleWarnings(rules),
        ...tcpOnlyWarnings(rules, endpointsOf),
        ...emptyBackendWarnings(rules, endpointsOf),
        ...missingPortWarnings(rules, (key) => calledEndpointsOf(viewOf(key))),
        ...timeoutWarnings(rules, rulesOf),
        ...idleSettingWarnings(rules, rulesOf(service)?.rollout?.percent !== undefined),
      ];
      const more =
        warnings.length > MAX_WARNINGS ? [`${warnings.length - MAX_WARNINGS} more warnings`] : [];
      return {
        warnings: [
          ...bypassWarnings(rules),
          ...meshHostWarnings(rules),
          ...warnings.slice(0, MAX_WARNINGS),
          ...more,
        ],
        otherReplicas: otherReplicas(),
      };
    },
  };
}

function callerWarnings(
  rules: ServiceRules,
  otherRoutes: readonly ServiceRules[],
  sources: CallerSources,
): string[] {
  const callersOf = connectedCallers(sources);
  const differences = describeDifferences(rules.service, callersOf(rules.service), (caller) =>
    routeDifferences(rules, caller, sources.discovery),
  );
  return [
    ...xdsGuardWarnings(rules, otherRoutes, (key) =>
      callersOf(key).map(({ id, xds }) => ({ id, takesRoutes: xds?.takesRoutes === true })),
    ),
    ...differences.map(({ warning }) => warning),
  ];
}

/** These warnings are never truncated, because each may reveal an unprotected path. */
function bypassWarnings(rules: ServiceRules): string[] {
  const lines = guardBypassWarnings(rules);
  return lines.length === 0 ? [] : [...lines, GUARD_ADVICE];
}

function explainRouteRequest(
  service: ServiceKey,
  asked: ExplainRouteRequest,
  viewOf: Discovery["find"],
): ExplainRouteResponse {
  const headers = new Map([...asked.headers].map(([name, value]) => [name.toLowerCase(), value]));
  const request: RouteRequest = {
    method: asked.method || "GET",
    host: headers.get("host") ?? `${service.split("/").reverse().join(".")}.weir`,
    header: (name) => headers.get(name) ?? "",
  };
  const path = asked.path || "/";
  const find = (key: ServiceKey) => {
    const view = viewOf(key);
    return view && compiledRulesOf(view).rules;
  };
  const rules = find(service);
  if (rules === undefined) return { steps: [], path, redirect: "" };
  const endpointsOf = (key: ServiceKey) => calledEndpointsOf(viewOf(key)) ?? [];
  const stickyKey = (_: RouteRequest, field: string): string => {
    if (field === "path") return withoutQuery(path);
    return field === "ip" ? asked.clientAddress : headerOrCookieValue(request, field);
  };
  const context: RoutingContext<RouteRequest> = {
    // Always pick the first available backend, so that the explanation of a random split is deterministic.
    random: () => 1,
    caller: () => (asked.caller === "" ? "" : resolveServiceKey(asked.caller, service)),
    appliesFilters: () => true,
    rulesOf: find,
    canServe: (backend) => healthyEndpointCount(backend, endpointsOf(backend.service)) > 0,
    stickyKey,
  };
  const target = isTcpOnly(endpointsOf(service)) ? undefined : { path, strippedPrefix: "" };
  const decision = decideRoute(rules, request, target, context);
  const { mirror } = decision.handling;
  const mirrored = mirror && find(mirror.backend.service);
  const ofMirror = mirrored?.isGuarded
    ? checkEntry(mirrored, request, decision, context).filters
    : [];
  const steps: RouteStep[] = [];
  for (let step: RoutingDecision | undefined = decision; step !== undefined; step = step.earlier) {
    const isSticky = stickyKeyOf(step.rule.split, request, { stickyKey }) !== "";
    const mirrorGuards = step.rule.handling.mirror === mirror ? guardNames(ofMirror) : [];
    steps.unshift(stepOf(step, isSticky, endpointsOf, mirrorGuards));
  }
  const { redirect } = decision;
  return {
    steps,
    path: decision.path || path,
    redirect: redirect ? `${redirect.status} ${redirect.location}` : "",
  };
}

function stepOf(
  { rules, rule, backend: chosen, redirect, handling }: RoutingDecision,
  isSticky: boolean,
  endpointsOf: EndpointsLookup,
  mirrorGuards: readonly string[],
): RouteStep {
  const { backends: all, failsWhenEmpty } = rule.split;
  const total = all.reduce((sum, { weight }) => sum + weight, 0);
  const backends = (redirect ? [] : backendsAndFallbacks(rule.split)).map((backend) => ({
    name: backend.name,
    fallback: backend.isFallback === true,
    percent: backend.isFallback ? 0 : Number(((100 * backend.weight) / total).toPrecision(4)),
    ...(endpointsOf(backend.service)?.[0]?.external && { external: true }),
    healthyCount: healthyEndpointCount(backend, endpointsOf(backend.service) ?? []),
  }));
  const servingCount = backends.filter(
    (one) => !one.fallback && (failsWhenEmpty || one.healthyCount > 0),
  ).length;
  const isCertain = redirect === undefined && (isSticky || servingCount <= 1);
  const own = rules.guards
    .map(({ name }) => name)
    .filter((name) =>
      handling.filters?.some((use) => use.rule === name && use.service === rules.service),
    );
  // The guards of a backend whose own rules do not route the request have no step of their own.
  const ofBackend = handling.filters?.filter(
    ({ service }) => service === chosen.service && service !== rules.service,
  );
  const guards = [...own, ...guardNames(ofBackend)];
  return {
    service: rules.service,
    rule: rule.name,
    spec: JSON.stringify({
      ...rule.spec,
      ...(guards.length > 0 && { guards }),
      ...(mirrorGuards.length > 0 && { mirror: { ...rule.spec.mirror, guards: mirrorGuards } }),
    }),
    backends,
    chosen: isCertain ? chosen.name : "",
  };
}

function guardNames(filters: readonly AppliedFilter[] = []): string[] {
  const guards = filters.filter(({ field }) => GUARD_FIELDS.includes(field));
  return [...new Set(guards.map(({ rule, service }) => `${rule} of ${service}`))];
}
