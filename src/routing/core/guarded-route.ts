import type { ExternalAuthSpec, FilterSpecs, JwtSpec } from "./filter-spec.ts";
import { guardsAsFailingRules } from "./guards-as-rules.ts";
import { mandatoryFiltersOf } from "./route-fields.ts";
import type { BackendSpec, HeaderSpec, RouteSpec, RuleSpec } from "./route-spec.ts";

/** Describes a Route's guards, and removes them for callers that cannot run filters. Protected requests fail instead of passing unchecked. */

const CLOSED: readonly BackendSpec[] = [{ status: 503 }];

/** Credential headers are never stripped, because other rules need the credentials that clients send. */
const CREDENTIALS = ["authorization", "cookie"];

export function hasGuards({ rules = [], guards = [] }: RouteSpec): boolean {
  return guards.length > 0 || rules.some((rule) => mandatoryFiltersOf(rule).length > 0);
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
  const { guards: _guards, errorPages: _errorPages, ...rest } = route;
  return { ...rest, requestHeaders: commonRequestHeaders(route), rules };
}

export function withRemovedHeaders(spec: HeaderSpec | undefined, names: readonly string[]) {
  return names.length === 0 ? spec : { ...spec, remove: [...(spec?.remove ?? []), ...names] };
}
