import type { CorsSpec, ExternalAuthSpec, FilterSpecs, JwtSpec } from "./filter-spec.ts";
import { withPortableRegexes } from "./foreign-syntax.ts";
import { guardsAsFailingRules, unavailableRule } from "./guards-as-rules.ts";
import { FILTER_FIELDS, mandatoryFiltersOf } from "./route-fields.ts";
import type { BackendSpec, HeaderSpec, RouteSpec, RuleSpec } from "./route-spec.ts";

/** Downgrades a Route for callers that lack some or all filters. Protected requests fail instead of passing unchecked. */

const CLOSED: readonly BackendSpec[] = [{ status: 503 }];

/** Credential headers are never stripped, because other rules need the credentials that clients send. */
const CREDENTIALS = ["authorization", "cookie"];

/** The Route fields that require the capability `route-filters`. */
const COMMON_FIELDS = [...FILTER_FIELDS, "requestHeaders", "responseHeaders", "mergeSlashes"];

export function hasGuards({ rules = [], guards = [] }: RouteSpec): boolean {
  return guards.length > 0 || rules.some((rule) => mandatoryFiltersOf(rule).length > 0);
}

/** Whether the Route has fields that a release without the capability `route-guards` rejects. */
export function hasGuardFields(route: RouteSpec): boolean {
  const { guards, errorPages, rules = [] } = route;
  const hasAppOrigin = [route, ...rules].some(({ cors }) => cors?.allowOrigins?.some(isAppOrigin));
  return (
    (guards ?? errorPages) !== undefined ||
    hasAppOrigin ||
    rules.some(({ jwt }) => jwt?.requiredClaims ?? jwt?.otherIssuers)
  );
}

/**
 * Downgrades a Route for a release without `route-guards`. The result fails requests that need a guard or a required
 * claim, and accepts only the first issuer.
 */
export function withoutGuardFields(route: RouteSpec): RouteSpec {
  const rules = guardsAsFailingRules(route)?.map((rule) => {
    if (rule.jwt?.requiredClaims !== undefined) return unavailableRule(rule);
    return {
      ...rule,
      // Rules that replace guards copy matches from unguarded rules, which may use regex syntax of other engines.
      matches: rule.response ? rule.matches?.map(withPortableRegexes) : rule.matches,
      cors: withoutAppOrigins(rule.cors),
      jwt: rule.jwt && { ...rule.jwt, otherIssuers: undefined },
    };
  });
  return {
    ...without(route, ["guards", "errorPages"]),
    cors: withoutAppOrigins(route.cors),
    requestHeaders: commonRequestHeaders(route),
    rules,
  };
}

function isAppOrigin(origin: string): boolean {
  return !/^(?:\*|https?:)/i.test(origin);
}

function withoutAppOrigins(cors: CorsSpec | undefined): CorsSpec | undefined {
  return cors && { ...cors, allowOrigins: cors.allowOrigins.filter((one) => !isAppOrigin(one)) };
}

/** Whether the Route has fields that a release without the capability `route-filters` rejects. */
export function hasFilterFields(route: RouteSpec): boolean {
  const has = (spec: object, fields: readonly string[]) => fields.some((field) => field in spec);
  return has(route, COMMON_FIELDS) || (route.rules ?? []).some((rule) => has(rule, FILTER_FIELDS));
}

/** Whether `withoutGuards` replaced this rule with one that fails all its requests. */
export function isFailClosedRule({ backends }: RuleSpec): boolean {
  return backends === CLOSED;
}

/** Returns every hyphen and underscore spelling of a header name. CGI-style servers treat `x-user` as `x_user`. */
export function headerNameSpellings(name: string): string[] {
  const [first = "", ...words] = name.toLowerCase().split(/[-_]/);
  return words.reduce(
    (starts, word) => starts.flatMap((start) => [`${start}-${word}`, `${start}_${word}`]),
    [first],
  );
}

/** Returns the request headers in which filters pass a verified identity. */
export function headersSetBy({ jwt, externalAuth }: FilterSpecs): string[] {
  return [
    ...[jwt, ...(jwt?.otherIssuers ?? [])].flatMap((one) => Object.keys(one?.claimHeaders ?? {})),
    ...(externalAuth?.allowedResponseHeaders ?? []),
  ];
}

/** Returns the request headers that select a rule, or that an access filter reads. The names are in lower case. */
export function judgedHeadersOf({ rules = [], guards = [] }: RouteSpec): string[] {
  const matched = rules.flatMap(({ matches = [] }) =>
    matches.flatMap(({ headers = {} }) => Object.keys(headers)),
  );
  const read = [...guards, ...rules].flatMap(({ jwt, externalAuth }) => [
    ...(jwt ? [tokenHeaderOf(jwt)] : []),
    ...(externalAuth ? headersSentTo(externalAuth) : []),
  ]);
  return [...new Set([...matched, ...read].map((name) => name.toLowerCase()))];
}

/** Returns the request headers that are known to hold credentials. The names are in lower case. */
export function credentialHeadersOf({ rules = [], guards = [] }: RouteSpec): string[] {
  const ofTokens = [...guards, ...rules].flatMap(({ jwt }) => (jwt ? tokenHeaderOf(jwt) : []));
  return [...CREDENTIALS, ...ofTokens.map((name) => name.toLowerCase())];
}

function tokenHeaderOf({ from = "header:authorization" }: JwtSpec): string {
  return from.startsWith("cookie:") ? "cookie" : from.slice("header:".length);
}

/** Returns the client's headers that an authentication service receives. `accept` lets it tell browsers from scripts. */
export function headersSentTo({ allowedHeaders = [] }: ExternalAuthSpec): string[] {
  const allowed = allowedHeaders.map((name) => name.toLowerCase());
  return [...new Set([...CREDENTIALS, "accept", ...allowed])];
}

/**
 * Returns the request header changes for all rules. Every rule strips the headers that any guard sets, because an
 * unguarded rule may share the backend.
 */
export function commonRequestHeaders(route: RouteSpec): HeaderSpec | undefined {
  const { requestHeaders, rules = [], guards = [] } = route;
  const names = [...guards, ...rules].flatMap(headersSetBy);
  const vouched = [...new Set(names)].flatMap(headerNameSpellings);
  return withRemovedHeaders(
    requestHeaders,
    vouched.filter((name) => !CREDENTIALS.includes(name)),
  );
}

/** Removes a Route's guards. Guarded rules still match their requests, but fail them with 503. */
export function withoutGuards(route: RouteSpec): RouteSpec {
  const close = ({ name, matches }: RuleSpec): RuleSpec => ({
    name,
    matches,
    backends: CLOSED,
    whenEmpty: "fail",
  });
  const rules = guardsAsFailingRules(route)?.map((rule) =>
    mandatoryFiltersOf(rule).length > 0 ? close(rule) : rule,
  );
  return {
    ...without(route, ["guards", "errorPages"]),
    requestHeaders: commonRequestHeaders(route),
    rules,
  };
}

/** Downgrades a Route for a release without `route-filters`, which would reject it and keep its old, unguarded rules. */
export function withoutFilterFields(route: RouteSpec): RouteSpec {
  const guardless = withoutGuards(route);
  const { set = {}, remove = [] } = guardless.requestHeaders ?? {};
  const removed = [...remove, ...Object.keys(set)];
  const rules = guardless.rules?.map((rule) => ({
    ...without(rule, FILTER_FIELDS),
    requestHeaders: rule.redirect ? undefined : withRemovedHeaders(rule.requestHeaders, removed),
  }));
  return { ...without(guardless, COMMON_FIELDS), rules };
}

export function withRemovedHeaders(spec: HeaderSpec | undefined, names: readonly string[]) {
  return names.length === 0 ? spec : { ...spec, remove: [...(spec?.remove ?? []), ...names] };
}

function without<Spec extends object>(spec: Spec, fields: readonly string[]): Partial<Spec> {
  const kept = Object.entries(spec).filter(([field]) => !fields.includes(field));
  return Object.fromEntries(kept) as Partial<Spec>;
}
