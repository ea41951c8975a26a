/** The report in which a caller tells a guarded instance how a request looked before the service's Route changed it. */
import { CDN_HEADERS } from "./cache-protection.ts";
import type { RoutingDecision } from "./decide.ts";
import type { HeaderChanges } from "./message-changes.ts";
import type { RouteRequest } from "./request-match.ts";
import { withoutQuery } from "./request-target.ts";
import type { AppliedFilter, ServiceRules } from "./service-rules.ts";
import { backendsAndFallbacks } from "./split.ts";

/** Every field is the caller's claim. `checkArrival` decides which of them to believe. */
export interface RequestView {
  readonly host: string;
  /**
   * The path with which the request entered the service's Route; `undefined` if that Route's rules did not route it. It
   * lacks the query, which no rule changes.
   */
  readonly path: string | undefined;
  /** The original values of the headers that the Route reads, and that a rule or a filter has changed. */
  readonly headers: readonly (readonly [name: string, value: string])[];
  /** The client's address. */
  readonly client: string;
  /** The filters that the caller has left to the instance, as `filterName` names them. */
  readonly delegated: readonly string[];
}

/** @param decision includes the changes of the request's filters */
export function viewOf(
  rules: ServiceRules,
  request: RouteRequest,
  { rules: last, routedPath, changes }: RoutingDecision,
  client: string,
  delegated: readonly AppliedFilter[] = [],
): RequestView {
  const changed = rules.judgedHeaders.filter((name) => changesHeader(changes?.request, name));
  return {
    host: request.host,
    path: last.service === rules.service ? routedPath && withoutQuery(routedPath) : undefined,
    headers: changed.map((name) => [name, request.header(name)]),
    client,
    delegated: delegated.map(filterName),
  };
}

export function filterName({ owner, rule, field }: AppliedFilter): string {
  return `${field} of the ${owner} ${rule}`;
}

function changesHeader(changes: HeaderChanges | undefined, name: string): boolean {
  if (changes === undefined) return false;
  return changes.removed.has(name) || changes.added.some(([added]) => added === name);
}

/**
 * Returns the `externalAuth` filters that an instance of the service would run with the same result as the caller. An
 * authentication service may accept a credential only once, so the caller can leave them to the instance.
 */
export function delegableFilters(
  rules: ServiceRules,
  request: RouteRequest & { readonly path: string },
  { rules: last, routedPath, earlier, rule, handling, backend, redirect }: RoutingDecision,
): AppliedFilter[] {
  const { service, judgedHeaders } = rules;
  const { filters = [], mirror, changes } = handling;
  const entersUnchanged =
    last === rules &&
    routedPath === request.path &&
    earlier?.changes?.host === undefined &&
    !judgedHeaders.some((name) => changesHeader(earlier?.changes?.request, name));
  const staysInService =
    (mirror ?? redirect ?? backend.status) === undefined &&
    backendsAndFallbacks(rule.split).every((one) => one.service === service);
  // The caller applies its changes last, and could make a response with a session cookie cacheable.
  const keepsResponse = !SESSION_HEADERS.some((name) => changesHeader(changes?.response, name));
  if (!entersUnchanged || !staysInService || !keepsResponse) return [];
  return filters.filter((use) => use.field === "externalAuth" && use.service === service);
}

const SESSION_HEADERS = ["set-cookie", "cache-control", ...CDN_HEADERS];

/** Returns JSON in printable ASCII, which every protocol accepts as a header value. */
export function encodeView(view: RequestView): string {
  return JSON.stringify(view).replace(
    /[^ -~]/g,
    (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

/** The values go into requests to an authentication service, so they must be valid in a request's head. */
const FIELD_VALUE = /^[\t -~\x80-\xff]*$/;
const TARGET = /^(?:\/[!"$-~\x80-\xff]*|\*)$/;

function isValue(value: unknown): value is string {
  return typeof value === "string" && FIELD_VALUE.test(value);
}

function isValueList(list: unknown): list is string[] {
  return Array.isArray(list) && list.every(isValue);
}

/** @returns `undefined` for anything but a well-formed view */
export function decodeView(text: string): RequestView | undefined {
  if (text === "") return undefined;
  try {
    const { host, path, headers, client, delegated } = JSON.parse(text);
    const isValid =
      isValueList([host, client]) &&
      (path === undefined || (isValue(path) && TARGET.test(path))) &&
      Array.isArray(headers) &&
      headers.every((one) => isValueList(one) && one.length === 2) &&
      isValueList(delegated);
    return isValid ? { host, path, headers, client, delegated } : undefined;
  } catch {
    return undefined;
  }
}
