import type { FilterField } from "./filter-spec.ts";
import type { RuleSpec } from "./route-spec.ts";

/** The kinds of client that route requests, each with its own implementation. */
export const CLIENT_KINDS = {
  proxy: "agent, gateway",
  libraryFetch: "library `fetch`",
  libraryGrpc: "library gRPC",
  pick: "library `pick`",
  xdsGrpc: "gRPC with xDS",
  envoy: "Envoy with `rules_of`",
} as const;

export type RoutingClientKind = keyof typeof CLIENT_KINDS;

/**
 * How a kind of client treats a Route field. `ignores`: silently skips the field, so `weir apply` warns.
 * `closes`: fails the requests of a rule with the field. `but`: applies the field, with the stated exception.
 */
export type FieldSupport = "applies" | "ignores" | "closes" | { readonly but: string };

const ALL = {
  proxy: "applies",
  libraryFetch: "applies",
  libraryGrpc: "applies",
  pick: "applies",
  xdsGrpc: "applies",
  envoy: "applies",
} as const;

/** Client support for fields that modify messages. `pick` sends no requests, and xDS gRPC cannot modify them. */
const CHANGES_MESSAGES = { ...ALL, pick: "ignores", xdsGrpc: "ignores" } as const;

function filter(others: "ignores" | "closes"): Record<RoutingClientKind, FieldSupport> {
  return {
    proxy: "applies",
    libraryFetch: others,
    libraryGrpc: others,
    pick: others,
    xdsGrpc: others,
    envoy: others,
  };
}

/** The filters in execution order. `cors` precedes authentication, because preflight requests carry no credentials. */
const FILTERS: Readonly<Record<FilterField, Record<RoutingClientKind, FieldSupport>>> = {
  requestId: filter("ignores"),
  networks: filter("closes"),
  cors: filter("ignores"),
  maxBody: filter("ignores"),
  jwt: filter("closes"),
  externalAuth: filter("closes"),
  response: filter("closes"),
};

export const FILTER_FIELDS = Object.keys(FILTERS) as readonly FilterField[];

/** The filters that restrict access. */
export const GUARD_FIELDS: readonly FilterField[] = FILTER_FIELDS.filter(
  (field) => FILTERS[field].envoy === "closes",
);

/** Returns the rule's filters that are mandatory: a caller that cannot apply them must fail the request. */
export function mandatoryFiltersOf(spec: RuleSpec): FilterField[] {
  return GUARD_FIELDS.filter((field) => spec[field] !== undefined);
}

const XDS_BACKENDS = {
  but: "ignores `port`, fallbacks between services, and the rules of a destination service (its top-level `backends` and rollout apply)",
};
const XDS_WHEN_EMPTY = {
  but: "requests fail only if all backends are empty, or if the empty backend is another service",
};

/** How each kind of client supports each rule field. The type forces an entry for every new field or client. */
export const ROUTE_FIELDS: Readonly<
  Record<Exclude<keyof RuleSpec, "name">, Readonly<Record<RoutingClientKind, FieldSupport>>>
> = {
  matches: {
    ...ALL,
    pick: { but: "requires the `request` option" },
    xdsGrpc: { but: "cannot match on `host` or `caller`" },
    envoy: { but: "cannot match on `caller` or on an absent query parameter" },
  },
  backends: {
    ...ALL,
    libraryGrpc: { but: "ignores `port`" },
    xdsGrpc: XDS_BACKENDS,
    envoy: XDS_BACKENDS,
  },
  sticky: { ...ALL, xdsGrpc: "ignores", envoy: "ignores" },
  whenEmpty: { ...ALL, xdsGrpc: XDS_WHEN_EMPTY, envoy: XDS_WHEN_EMPTY },
  timeout: {
    ...ALL,
    pick: "ignores",
    xdsGrpc: { but: "Python and C++ ignore timeouts below 5 s" },
  },
  attemptTimeout: CHANGES_MESSAGES,
  retries: {
    ...ALL,
    libraryGrpc: { but: "at most 5 attempts" },
    pick: "ignores",
    xdsGrpc: { but: "retries only 429, 500, 503 and 504, and does not retry injected faults" },
    envoy: { but: "does not retry injected faults" },
  },
  requestHeaders: CHANGES_MESSAGES,
  responseHeaders: CHANGES_MESSAGES,
  rewrite: CHANGES_MESSAGES,
  redirect: { ...ALL, pick: "ignores", xdsGrpc: { but: "skips a rule that redirects" } },
  mirror: {
    ...CHANGES_MESSAGES,
    libraryGrpc: "ignores",
    envoy: { but: "cannot mirror to a subset" },
  },
  fault: { ...ALL, pick: "ignores" },
  ...FILTERS,
};

export function ignoredFields(caller: RoutingClientKind, spec: RuleSpec): string[] {
  const fields = Object.keys(ROUTE_FIELDS) as (keyof typeof ROUTE_FIELDS)[];
  return fields.filter(
    (field) => ROUTE_FIELDS[field][caller] === "ignores" && spec[field] !== undefined,
  );
}
