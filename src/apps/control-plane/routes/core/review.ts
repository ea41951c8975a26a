import { endpointRank, ORDINARY_RANK } from "../../../../balancing/core/endpoint-class.ts";
import { findForeignRegexSyntax } from "../../../../routing/core/foreign-syntax.ts";
import { isInSubset } from "../../../../routing/core/label-subset.ts";
import { lastResortOf } from "../../../../routing/core/last-resort.ts";
import type { CompiledMatch } from "../../../../routing/core/request-match.ts";
import {
  countCaptureGroups,
  referencedGroupNumbers,
  requiresUpperCase,
} from "../../../../routing/core/rule-path.ts";
import type { CompiledRule, ServiceRules } from "../../../../routing/core/service-rules.ts";
import {
  type Backend,
  backendsAndFallbacks,
  describeBackend,
  resolveServiceKey,
} from "../../../../routing/core/split.ts";
import { enforcesGuards } from "../../../../shared/core/agent-labels.ts";
import type { Endpoint } from "../../../../shared/core/endpoint.ts";
import type { ServiceKey } from "../../../../shared/core/names.ts";
import { implies } from "./match-overlap.ts";

/** Looks up a service's endpoints for the checks below, which find valid but probably unintended Route settings. */

export type EndpointsLookup = (service: ServiceKey) => readonly Endpoint[] | undefined;

/** Regular expressions that match every path. They take precedence over all prefix matches. */
const ANY_PATH = /^\^?\/?\.\*\$?$/;

/** Warns about matches that an earlier match shadows: one with the same host and path, or a catch-all expression. */
export function shadowedRuleWarnings({ index }: ServiceRules): string[] {
  const catchAlls: CompiledMatch<CompiledRule>[] = [];
  const byPath = new Map<string, CompiledMatch<CompiledRule>[]>();
  const hiders = new Map<CompiledMatch<CompiledRule>, CompiledRule>();
  for (const match of index.matches) {
    const place = `${match.host} ${match.pathKind} ${match.path}`;
    const earlier = byPath.get(place) ?? [];
    const hides = (other: CompiledMatch<CompiledRule>): boolean =>
      other.host === match.host &&
      other.conditions.every((wide) => match.conditions.some((narrow) => implies(narrow, wide)));
    const hider = catchAlls.find(hides) ?? earlier.find(hides);
    if (hider !== undefined && hider.target !== match.target) hiders.set(match, hider.target);
    earlier.push(match);
    byPath.set(place, earlier);
    if (match.pathKind === "regex" && ANY_PATH.test(match.path)) catchAlls.push(match);
  }
  return [...Map.groupBy(hiders, ([{ target }]) => target)].map(([rule, hidden]) => {
    const isWhole = hidden.length === (rule.spec.matches?.length ?? 1);
    const by = formatNames([...new Set(hidden.map(([, hider]) => hider.name))]);
    return `${isWhole ? "" : "a match of "}rule ${rule.name} is unreachable: ${by} takes all of its requests`;
  });
}

/** Warns about capture group references and regular expression syntax that are treated as literal text. */
export function regexSyntaxWarnings({ rules, index }: ServiceRules): string[] {
  const groups = index.matches.flatMap(({ target: { name, spec }, pattern }) => {
    const lacking = referencedGroupNumbers(spec).find(
      (number) => number > countCaptureGroups(pattern),
    );
    return lacking === undefined
      ? []
      : `the ${spec.redirect ? "redirect" : "rewrite"} of rule ${name} sends $${lacking} as text, because a match has no such group; match by path: { regex } with (...)`;
  });
  const foreign = rules.flatMap(({ name, spec }) =>
    findForeignRegexSyntax(spec.matches).map((why) => `in rule ${name}, ${why}`),
  );
  return [...new Set(groups), ...foreign];
}

/**
 * Warns about filters that protect less than they seem to, or that fail all requests.
 * @param judged returns `undefined` for a service whose health is not to be checked
 */
export function weakGuardWarnings(
  rules: ServiceRules,
  known: EndpointsLookup,
  judged: EndpointsLookup,
): string[] {
  const { service: own, spec: route } = rules;
  const guarded = [...rules.guards, ...rules.rules].filter(
    ({ spec }) => spec.jwt ?? spec.externalAuth ?? spec.networks,
  );
  const isReachable = guarded.length > 0 && (known(own) ?? []).some((one) => !enforcesGuards(one));
  const lines = guarded.flatMap(({ name, spec: { externalAuth } }) => {
    if (externalAuth === undefined) return [];
    const [service, { port }] = [resolveServiceKey(externalAuth.service, own), externalAuth];
    const ports = (known(service) ?? []).flatMap((endpoint) => endpoint.ports);
    if (port !== undefined && ports.length > 0 && ports.every((one) => one.name !== port))
      return `no instance of ${service} has the port ${port}, so requests fail (in ${name})`;
    const isDown = judged(service)?.every((one) => endpointRank(one) !== ORDINARY_RANK);
    return isDown ? `${service} has no healthy instance to ask, so requests fail (in ${name})` : [];
  });
  for (const { pathKind, path, target } of rules.index.matches) {
    if (pathKind === "regex" && guarded.includes(target) && requiresUpperCase(path))
      lines.push(
        `the regular expression ${path} (in ${target.name}) does not match its paths in lower case, so a backend that ignores case serves them without the rule's filters; move the filters to \`guards\``,
      );
  }
  const isOpen = [route, ...(route.rules ?? [])].some(
    ({ cors }) =>
      cors?.allowCredentials && cors.allowOrigins.some((one) => /(^|\/)\*($|:)/.test(one)),
  );
  if (isOpen) lines.push("cors lets every web page act with a visitor's cookies; name the origins");
  if (isReachable)
    lines.push(
      `the guards of ${formatNames(guarded.map(({ name }) => name))} do not hold for callers that reach the instances without these rules, because not every instance enforces guards; run each behind a joined agent, or put the guards into a gateway's Route and admit only the gateway by an Access`,
    );
  return lines;
}

export function unusedFieldWarnings(
  { service, spec: route }: ServiceRules,
  known: EndpointsLookup,
): string[] {
  const lines: string[] = [];
  if (
    [route, ...(route.rules ?? [])].some(
      ({ cors }) => cors?.allowCredentials && cors.exposeHeaders?.includes("*"),
    )
  )
    lines.push(
      "browsers ignore * in exposeHeaders for requests with credentials, and read only the headers that are listed or that the service exposes; list the names",
    );
  if (route.errorPages !== undefined && (known(service) ?? []).length > 0)
    lines.push(
      "errorPages apply only at a gateway that names this Route in its settings, and not to other callers of the service",
    );
  return lines;
}

/** Route rules do not apply to plain TCP ports. */
export function isTcpOnly(endpoints: readonly Endpoint[] = []): boolean {
  return (
    endpoints.length > 0 &&
    endpoints.every(({ ports }) => ports.every(({ protocol }) => protocol === "tcp"))
  );
}

export function tcpOnlyWarnings(
  { index, guards, service }: ServiceRules,
  endpointsOf: EndpointsLookup,
): string[] {
  if (index.matches.length + guards.length === 0 || !isTcpOnly(endpointsOf(service))) return [];
  return [
    "its rules do not apply to TCP connections, and all its instances have the protocol tcp; only `backends` beside them count",
  ];
}

export function healthyEndpointCount({ subset }: Backend, endpoints: readonly Endpoint[]): number {
  return endpoints.filter(
    (one) => endpointRank(one) === ORDINARY_RANK && isInSubset(one.metadata, subset),
  ).length;
}

function effectOfEmpty(backend: Backend, { split }: CompiledRule): string {
  if (backend.isFallback) return "it cannot serve as a fallback";
  if (split.fallbacks.length > 0)
    return split.failsWhenEmpty || split.backends.length === 1
      ? "its share goes to the fallbacks"
      : "its share goes to the rule's other backends, or else to the fallbacks";
  if (split.failsWhenEmpty) return "its share fails";
  if (split.backends.some((other) => other !== backend && other.status === undefined))
    return "its share goes to the rule's other backends, and fails if none of them is healthy";
  const isNarrowedByRollout = backend.isNewVersion || (backend.subset?.without.length ?? 0) > 0;
  return isNarrowedByRollout
    ? "the rollout's other versions take its share, if there are any"
    : "its requests fail with 503";
}

/** Warns about backends without a healthy instance. @param endpointsOf returns `undefined` to skip a service */
export function emptyBackendWarnings(rules: ServiceRules, endpointsOf: EndpointsLookup): string[] {
  const own = rules.spec.backends === undefined ? [] : [rules.fallback];
  const uses = [...own, ...rules.rules].flatMap((rule) => {
    const { spec, split, handling } = rule;
    const backends = rule === rules.fallback || spec.backends ? backendsAndFallbacks(split) : [];
    const mirrors = handling.mirror === undefined ? [] : [handling.mirror.backend];
    return [
      ...backends.flatMap((backend) =>
        backend.status ? [] : { rule, backend, effect: effectOfEmpty(backend, rule) },
      ),
      ...mirrors.map((backend) => ({ rule, backend, effect: "it gets no copies" })),
    ];
  });
  const groups = Map.groupBy(
    uses,
    ({ backend, effect }) => `${describeBackend(backend)} has no healthy instance: ${effect}`,
  );
  return [...groups].flatMap(([text, those]) => {
    const { backend } = those[0] ?? {};
    const endpoints = backend && endpointsOf(backend.service);
    if (!backend || !endpoints || healthyEndpointCount(backend, endpoints) > 0) return [];
    return `${text} (in ${formatNames(those.map(({ rule }) => rule.name))})`;
  });
}

export function missingPortWarnings(rules: ServiceRules, endpointsOf: EndpointsLookup): string[] {
  const mirrors = rules.rules.flatMap((rule) =>
    rule.handling.mirror ? { rule, backend: rule.handling.mirror.backend } : [],
  );
  const lines = [...backendsIn(rules), ...mirrors].flatMap(({ rule, backend }) => {
    const { service, port } = backend;
    if (port === undefined) return [];
    const ports = (endpointsOf(service) ?? []).flatMap((endpoint) => endpoint.ports);
    const isMissing = ports.length > 0 && ports.every((one) => one.name !== port);
    if (!isMissing) return [];
    const effect =
      backend === rule.handling.mirror?.backend ? "it gets no copies" : "requests fail";
    const names = formatNames([...new Set(ports.map(({ name }) => name))]);
    return `no instance of ${service} has the port ${port}, so ${effect} (in ${rule.name}); ports go by name, and theirs are called ${names}`;
  });
  return [...new Set(lines)];
}

/** Warns about backends whose requests fail, although their service has healthy instances. */
export function failingBackendWarnings(
  rules: ServiceRules,
  endpointsOf: EndpointsLookup,
): string[] {
  const lines = backendsIn(rules).flatMap(({ rule, backend }) => {
    if (backend.isFallback || backend.status !== undefined) return [];
    const endpoints = endpointsOf(backend.service) ?? [];
    const isUp = endpoints.some((one) => endpointRank(one) === ORDINARY_RANK);
    if (!isUp || healthyEndpointCount(backend, endpoints) > 0) return [];
    if (hasSubstitute(backend, rule, rules, endpointsOf)) return [];
    return `no healthy instance is in the backend ${backend.name}, so requests fail (in ${rule.name})`;
  });
  return [...new Set(lines), ...missingPortWarnings(rules, endpointsOf)];
}

function hasSubstitute(
  backend: Backend,
  { split }: CompiledRule,
  rules: ServiceRules,
  endpointsOf: EndpointsLookup,
): boolean {
  const isUp = (one: Backend): boolean =>
    healthyEndpointCount(one, endpointsOf(one.service) ?? []) > 0;
  if (split.failsWhenEmpty) return split.fallbacks.some(isUp);
  const lastResort = lastResortOf(rules, split, backend);
  return backendsAndFallbacks(split).some(isUp) || (lastResort !== undefined && isUp(lastResort));
}

/** Warns about rules that send all requests to services that do not exist, which suggests a typo. */
export function unknownBackendWarnings(
  { fallback, rules, service: own }: ServiceRules,
  exists: (service: ServiceKey) => boolean,
): string[] {
  return [fallback, ...rules].flatMap(({ name, split: { backends, fallbacks } }) => {
    const isLost = backends.every(({ service }) => service !== own && !exists(service));
    const services = formatNames(backends.map(({ service }) => service));
    const unknown = fallbacks.filter(({ service }) => service !== own && !exists(service));
    return [
      ...(isLost ? [`rule ${name} sends its requests to ${services}, which does not exist`] : []),
      ...unknown.map(
        ({ service }) => `rule ${name} falls back to ${service}, which does not exist`,
      ),
    ];
  });
}

/** Warns about timeouts that a backend's own Route overrides with a longer timeout. */
export function timeoutWarnings(
  rules: ServiceRules,
  rulesOf: (service: ServiceKey) => ServiceRules | undefined,
): string[] {
  const lines = backendsIn(rules).flatMap(({ rule, backend: { service, subset } }) => {
    const { timeoutMs = Number.POSITIVE_INFINITY } = rule.handling;
    const next = service === rules.service || subset !== undefined ? undefined : rulesOf(service);
    const longer =
      next?.rules.filter(({ handling }) => (handling.timeoutMs ?? 0) > timeoutMs) ?? [];
    if (longer.length === 0) return [];
    const names = formatNames(longer.map(({ name }) => name));
    return `the timeout of rule ${rule.name} does not hold where the Route of ${service} sets a longer one (in ${names})`;
  });
  return [...new Set(lines)];
}

function backendsIn({ fallback, rules }: ServiceRules): { rule: CompiledRule; backend: Backend }[] {
  return [fallback, ...rules].flatMap((rule) =>
    backendsAndFallbacks(rule.split).map((backend) => ({ rule, backend })),
  );
}

const MAX_NAMED = 3;

export function formatNames(names: readonly string[]): string {
  const more = names.length > MAX_NAMED ? ` and ${names.length - MAX_NAMED} more` : "";
  return names.slice(0, MAX_NAMED).join(", ") + more;
}
