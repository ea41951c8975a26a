/** Finds the filters that a request must pass at an instance, whatever its caller has done or skipped. */
import { guardedHandling, guardsAfterRewrites } from "./guard-checks.ts";
import { credentialHeadersOf, headersSetBy } from "./guarded-route.ts";
import { buildHeaderChanges, combineHeaderChanges, type HeaderChanges } from "./message-changes.ts";
import type { RouteRequest } from "./request-match.ts";
import { withoutQuery } from "./request-target.ts";
import type { RequestView } from "./request-view.ts";
import { rewritingsTo } from "./rewritten-from.ts";
import { GUARD_FIELDS } from "./route-fields.ts";
import { chooseRule, type RuleSelection } from "./rule-choice.ts";
import type { AppliedFilter, CompiledRule, ServiceRules } from "./service-rules.ts";
import { type Backend, backendsAndFallbacks } from "./split.ts";

export interface RequestWithPath extends RouteRequest {
  /** Includes the query. */
  readonly path: string;
}

export interface ArrivalFacts {
  /** Returns the service in the caller's certificate; `""` without one. */
  readonly caller: () => string;
  /** Whether the caller is a proxy with an identity, so that no application has written the view. */
  readonly isFromProxy: boolean;
  /** Whether a backend of the service's Route can send requests to this port of this instance. */
  readonly isServedHere: (backend: Backend, rule: CompiledRule) => boolean;
}

export interface ArrivalCheck {
  /** The request that the filters judge. */
  readonly request: RequestWithPath;
  /** The path to forward. */
  readonly path: string;
  readonly filters: readonly AppliedFilter[];
  /** The changes that precede those of the filters. They remove the headers that only filters may set. */
  readonly changes: HeaderChanges | undefined;
}

type Claims = ReadonlyMap<string, string>;

/** Every proxy appends to this header, so its value shows nothing about a rule. */
const FORWARDED_FOR = "x-forwarded-for";

/**
 * Judges the request that the caller's view describes if the Route leads from there to the request that has arrived, and
 * otherwise the request as it has arrived. A false view therefore gains nothing that the Route does not offer.
 *
 * A preflight is matched as an ordinary request, because it would reach the application.
 * @returns `undefined` if servers resolve the path differently
 */
export function checkArrival(
  rules: ServiceRules,
  arrived: RequestWithPath,
  view: RequestView | undefined,
  facts: ArrivalFacts,
): ArrivalCheck | undefined {
  const claims = new Map(view?.headers.filter(([name]) => rules.judgedHeaders.includes(name)));
  let check: ArrivalCheck | undefined;
  if (view?.path !== undefined) {
    const { method, header } = arrived;
    const path = withoutQuery(view.path) + arrived.path.slice(withoutQuery(arrived.path).length);
    // If another Route has replaced the host, only the new one can be verified.
    for (const host of new Set([view.host, arrived.host])) {
      const original = { method, host, path, header: header.bind(arrived) };
      check ??= checkRouted(rules, arrived, original, claims, facts);
    }
  }
  check ??= checkUnrouted(rules, arrived, facts);
  if (check === undefined) return undefined;
  // Another Route may have removed a credential. It proves itself, and the application sees no other one in its place.
  // Other headers, such as a tenant's name, could change the question that an authentication service answers.
  const removed = [...claims].filter(
    ([name]) =>
      arrived.header(name) === "" &&
      (facts.isFromProxy || credentialHeadersOf(rules.spec).includes(name)),
  );
  return { ...check, request: withClaims(check.request, new Map(removed)) };
}

function checkUnrouted(
  rules: ServiceRules,
  arrived: RequestWithPath,
  facts: ArrivalFacts,
): ArrivalCheck | undefined {
  const { caller } = facts;
  const target = { path: arrived.path, strippedPrefix: "" };
  const choice = chooseRule(rules, arrived, target, { caller }, { keepsPath: true });
  if (choice.isAmbiguous) return undefined;
  const own = { rule: ruleOf(rules, choice), guards: choice.guards };
  // If the Route offers the path here only under another name, the filters of that name protect it.
  const rewritings = leadsHere(rules, own.rule, facts)
    ? []
    : rewritingsTo(rules, arrived, withoutQuery(choice.path));
  const ways = [own, ...rewritings.filter(({ rule }) => leadsHere(rules, rule, facts))];
  return {
    request: arrived,
    path: choice.path,
    filters: [...new Set(ways.flatMap(({ rule, guards }) => accessFilters(rule, guards)))],
    changes: rules.identityHeaderRemoval?.request,
  };
}

/** @returns `undefined` unless the Route turns `original` into `arrived` */
function checkRouted(
  rules: ServiceRules,
  arrived: RequestWithPath,
  original: RequestWithPath,
  claims: Claims,
  facts: ArrivalFacts,
): ArrivalCheck | undefined {
  const { caller } = facts;
  const { path, host } = original;
  const request = withClaims(original, claims);
  const choice = chooseRule(rules, request, { path, strippedPrefix: "" }, { caller });
  const rule = ruleOf(rules, choice);
  const guards = guardsAfterRewrites(rules, request, choice, path, undefined, rule, caller);
  const filters = accessFilters(rule, guards);
  const own = rule.handling.changes?.request;
  const replaced = [...claims.keys()].filter((name) => filters.some((use) => sets(use, name)));
  const explained = [...claims].filter(
    ([name, value]) =>
      own?.removed.has(name) ||
      replaced.includes(name) ||
      listOf([arrived.header(name)]) === listOf([value, ...addedValues(own, name)]),
  );
  if (explained.length < claims.size)
    return checkRouted(rules, arrived, original, new Map(explained), facts);
  const leadsToArrival =
    !choice.isAmbiguous &&
    choice.path === arrived.path &&
    (rule.spec.rewrite?.host ?? host) === arrived.host &&
    leadsHere(rules, rule, facts) &&
    hasAppendedValues(rules, request, arrived, own);
  if (!leadsToArrival) return undefined;
  const ofFilters = replaced.length === 0 ? undefined : buildHeaderChanges(new Set(replaced), []);
  const changes = combineHeaderChanges(repeatable(own), ofFilters);
  return { request, path: arrived.path, filters, changes };
}

function ruleOf({ fallback }: ServiceRules, { match }: RuleSelection): CompiledRule {
  return match?.target ?? fallback;
}

function accessFilters(rule: CompiledRule, guards: RuleSelection["guards"]): AppliedFilter[] {
  const { filters = [] } = guardedHandling(rule, guards);
  return filters.filter(({ field }) => GUARD_FIELDS.includes(field));
}

function leadsHere({ service }: ServiceRules, rule: CompiledRule, facts: ArrivalFacts): boolean {
  if (rule.spec.redirect !== undefined) return false;
  const isHere = (one: Backend): boolean =>
    one.service === service && one.status === undefined && facts.isServedHere(one, rule);
  const own = backendsAndFallbacks(rule.split);
  const mirror = rule.handling.mirror?.backend;
  // Guards see a rewritten path only in a rule for the service's own instances.
  const hasOwn = own.some((one) => one.service === service && one.status === undefined);
  return own.some(isHere) || (hasOwn && mirror !== undefined && isHere(mirror));
}

function sets({ field, spec }: AppliedFilter, name: string): boolean {
  return headersSetBy({ [field]: spec }).some((one) => one.toLowerCase() === name);
}

function addedValues(changes: HeaderChanges | undefined, name: string): string[] {
  return changes?.added.flatMap(([added, value]) => (added === name ? value : [])) ?? [];
}

/** Appending twice would change the request, so these changes are verified, whereas the others are repeated. */
function hasAppendedValues(
  { judgedHeaders }: ServiceRules,
  original: RouteRequest,
  arrived: RouteRequest,
  changes: HeaderChanges | undefined,
): boolean {
  return (changes?.added ?? []).every(([name]) => {
    if (changes?.removed.has(name) || name === FORWARDED_FOR) return true;
    const [found, added] = [listOf([arrived.header(name)]), listOf(addedValues(changes, name))];
    return judgedHeaders.includes(name)
      ? found === listOf([original.header(name)]) + added
      : found.endsWith(added);
  });
}

/** Joins a header's values for comparison. HTTP/2 joins cookies with semicolons, and HTTP/1.1 with commas. */
function listOf(values: readonly string[]): string {
  return values.map((value) => value && `, ${value.replaceAll("; ", ", ")}`).join("");
}

function repeatable(changes: HeaderChanges | undefined): HeaderChanges | undefined {
  if (changes === undefined) return undefined;
  const removed = new Set(changes.removed);
  removed.delete(FORWARDED_FOR);
  return buildHeaderChanges(
    removed,
    changes.added.filter(([name]) => removed.has(name)),
  );
}

function withClaims(request: RequestWithPath, claims: Claims): RequestWithPath {
  if (claims.size === 0) return request;
  const { method, host, path } = request;
  return { method, host, path, header: (name) => claims.get(name) ?? request.header(name) };
}
