import * as fc from "fast-check";
import { decideRoute, type RoutingDecision } from "../../../src/routing/core/decide.ts";
import type { LocationSpec, MatchSpec, RouteSpec } from "../../../src/routing/core/route-spec.ts";
import type { ServiceRules } from "../../../src/routing/core/service-rules.ts";
import { readRules } from "../../../src/routing/schema/route-documents.ts";
import { serviceKey } from "../../../src/shared/core/names.ts";

/** Generators of Route parts. They use few hosts and paths, so that rules often overlap and tests can try every request. */

const location = {
  host: fc.constantFrom("a.test", "b.a.test", "*.a.test", "*.test"),
  path: fc.constantFrom(
    ...["/", "/a", "/a/b", "/ab", "/A"].flatMap((path) => [{ prefix: path }, { exact: path }]),
    ...["/a/.*", ".*\\.js", "/(a|b)/[0-9]+", "/b|/a/b", "/ab?", "/[^a].*"].map((regex) => ({
      regex,
    })),
  ),
};

const value = fc.constantFrom(
  "1",
  { prefix: "1" },
  { regex: "[0-9]2" },
  { present: true },
  { present: false },
);

/** Generates the hosts and paths of a route guard. */
export const arbitraryLocations: fc.Arbitrary<LocationSpec[]> = fc.array(
  fc.record(location, { requiredKeys: [] }).filter((one) => Object.keys(one).length > 0),
  { minLength: 1, maxLength: 2 },
);

const condition = fc.oneof(
  fc.constant({}),
  fc.record({ method: fc.constantFrom("GET", "POST") }),
  fc.record({ headers: fc.record({ v: value }) }),
  fc.record({ query: fc.record({ v: value }) }),
);

/** Generates the matches of a route rule. */
export const arbitraryMatches: fc.Arbitrary<MatchSpec[]> = fc.array(
  fc
    .tuple(fc.subarray(["host", "path"] as const), fc.record(location), condition)
    .map(([fields, all, rest]) => ({
      ...Object.fromEntries(fields.map((field) => [field, all[field]])),
      ...rest,
    })),
  { minLength: 1, maxLength: 2 },
);

/** A request for routing tests. `v` is sent both as a header and as a query parameter. */
export interface SampleRequest {
  readonly host: string;
  readonly path: string;
  readonly method?: string;
  readonly v?: string;
  /** The value of the header. Default: `v`. */
  readonly header?: string;
}

const PATHS = "/ /a /a/ /A /A/b /a;x /ab /a/b /a/b/c /a/7 /b /b/7 /a/x.js /x.js".split(" ");

/** Requests that include a match and a mismatch for every generated condition. */
export const SAMPLE_REQUESTS: readonly SampleRequest[] = [
  "a.test",
  "b.a.test",
  "c.a.test",
  "other",
].flatMap((host) =>
  PATHS.flatMap((path) =>
    ["GET", "POST"].flatMap((method) => ["", "1", "12"].map((v) => ({ host, path, method, v }))),
  ),
);

/** Validates and compiles a Route as an agent does. */
export function compileRouteSpec(route: RouteSpec): ServiceRules {
  const rules = readRules(serviceKey("default", "edge"), [
    { kind: "Route", spec: JSON.stringify(route) },
  ]);
  if (typeof rules !== "object") throw new Error(rules);
  return rules;
}

/** Returns a gateway's routing decision, or a plain client's if `appliesFilters` is false. */
export function routeDecisionFor(
  rules: ServiceRules,
  { host, path, method = "GET", v = "", header = v }: SampleRequest,
  appliesFilters = true,
): RoutingDecision {
  const request = { host, method, header: (name: string): string => (name === "v" ? header : "") };
  return decideRoute(
    rules,
    request,
    { path: `${path}?v=${v}`, strippedPrefix: "", isPublic: true },
    {
      random: () => 0,
      caller: () => "",
      rulesOf: () => undefined,
      canServe: () => true,
      stickyKey: () => "",
      appliesFilters: () => appliesFilters,
    },
  );
}
