import type { CorsSpec } from "./filter-spec.ts";
import { withoutForeignSyntax } from "./foreign-syntax.ts";
import { rulesWithClosedGuards, unavailableRule } from "./guards-as-rules.ts";
import { FILTER_FIELDS, guardsOf } from "./route-fields.ts";
import type { BackendSpec, HeaderSpec, RouteSpec, RuleSpec } from "./route-spec.ts";

/** The forms of a Route for callers that lack some or all filters. None of them serves a request without its protection. */

const CLOSED: readonly BackendSpec[] = [{ status: 503 }];

/** Clients send these themselves to other rules. */
const CREDENTIALS = ["authorization", "cookie"];

/** The fields of a document that came with filters. */
const COMMON_FIELDS = [...FILTER_FIELDS, "requestHeaders", "responseHeaders", "mergeSlashes"];

export function hasGuards({ rules = [], guards = [] }: RouteSpec): boolean {
  return guards.length > 0 || rules.some((rule) => guardsOf(rule).length > 0);
}

/** Whether a release without the capability `route-guards` refuses the document. */
export function hasGuardFields(route: RouteSpec): boolean {
  const { guards, errorPages, rules = [] } = route;
  const hasAppOrigin = [route, ...rules].some(({ cors }) => cors?.allowOrigins?.some(isAppOrigin));
  return (
    (guards ?? errorPages) !== undefined ||
    hasAppOrigin ||
    rules.some(({ jwt }) => jwt?.requiredClaims ?? jwt?.otherIssuers)
  );
}

/** The form for such a release. It fails requests that need a guard or a required claim, and admits only the first issuer. */
export function withoutGuardFields(route: RouteSpec): RouteSpec {
  const rules = rulesWithClosedGuards(route)?.map((rule) => {
    if (rule.jwt?.requiredClaims !== undefined) return unavailableRule(rule);
    return {
      ...rule,
      // A closed guard copies the matches of open rules, for which the schema is less strict.
      matches: rule.response ? rule.matches?.map(withoutForeignSyntax) : rule.matches,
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

/** Whether a release without the capability `route-filters` refuses the document. */
export function hasFilterFields(route: RouteSpec): boolean {
  const has = (spec: object, fields: readonly string[]) => fields.some((field) => field in spec);
  return has(route, COMMON_FIELDS) || (route.rules ?? []).some((rule) => has(rule, FILTER_FIELDS));
}

/** Whether `withoutGuards` has made this rule. */
export function isClosed({ backends }: RuleSpec): boolean {
  return backends === CLOSED;
}

/** CGI, and the frameworks that follow it, read `x-user` and `x_user` as one header. */
export function spellingsOf(name: string): string[] {
  const [first = "", ...words] = name.toLowerCase().split(/[-_]/);
  return words.reduce(
    (starts, word) => starts.flatMap((start) => [`${start}-${word}`, `${start}_${word}`]),
    [first],
  );
}

/** What all rules change in a request. Each removes the headers that any guard sets: an open rule may have the same backend. */
export function commonRequestHeaders(route: RouteSpec): HeaderSpec | undefined {
  const { requestHeaders, rules = [], guards = [] } = route;
  const names = [...guards, ...rules].flatMap(({ jwt, externalAuth }) => [
    ...[jwt, ...(jwt?.otherIssuers ?? [])].flatMap((one) => Object.keys(one?.claimHeaders ?? {})),
    ...(externalAuth?.allowedResponseHeaders ?? []),
  ]);
  const vouched = [...new Set(names)].flatMap(spellingsOf);
  return withRemoved(
    requestHeaders,
    vouched.filter((name) => !CREDENTIALS.includes(name)),
  );
}

/** Guarded rules keep their requests, and fail them. */
export function withoutGuards(route: RouteSpec): RouteSpec {
  const close = ({ name, matches }: RuleSpec): RuleSpec => ({
    name,
    matches,
    backends: CLOSED,
    whenEmpty: "fail",
  });
  const rules = rulesWithClosedGuards(route)?.map((rule) =>
    guardsOf(rule).length > 0 ? close(rule) : rule,
  );
  return {
    ...without(route, ["guards", "errorPages"]),
    requestHeaders: commonRequestHeaders(route),
    rules,
  };
}

/** For a release that would refuse the document, and go on with the rules that it had before the guard. */
export function withoutFilterFields(route: RouteSpec): RouteSpec {
  const guardless = withoutGuards(route);
  const { set = {}, remove = [] } = guardless.requestHeaders ?? {};
  const removed = [...remove, ...Object.keys(set)];
  const rules = guardless.rules?.map((rule) => ({
    ...without(rule, FILTER_FIELDS),
    requestHeaders: rule.redirect ? undefined : withRemoved(rule.requestHeaders, removed),
  }));
  return { ...without(guardless, COMMON_FIELDS), rules };
}

function withRemoved(spec: HeaderSpec | undefined, names: readonly string[]) {
  return names.length === 0 ? spec : { ...spec, remove: [...(spec?.remove ?? []), ...names] };
}

function without<Spec extends object>(spec: Spec, fields: readonly string[]): Partial<Spec> {
  const kept = Object.entries(spec).filter(([field]) => !fields.includes(field));
  return Object.fromEntries(kept) as Partial<Spec>;
}
