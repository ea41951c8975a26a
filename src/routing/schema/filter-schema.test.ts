import { expect, test } from "vitest";
import { decideRoute } from "../core/decide.ts";
import type { RouteSpec } from "../core/route-spec.ts";
import type { ServiceRules } from "../core/service-rules.ts";
import { readRules } from "./route-documents.ts";
import { routeSchema } from "./route-schema.ts";

const jwt = { issuer: "a", audiences: ["b"], jwksUri: "https://a.example/keys" };

test.each([
  [{ jwt: { ...jwt, jwksUri: "http://a.example/keys" } }, "must be a URL with https"],
  [{ jwt: { ...jwt, jwksUri: "http://127.a.example/keys" } }, "must be a URL with https"],
  [{ jwt: { ...jwt, audiences: [] } }, "needs at least one"],
  [{ jwt: { ...jwt, claimHeaders: { "x-weir-caller": "sub" } } }, "no rule may change"],
  [{ jwt, matches: [{ path: { regex: "/[[:digit:]]" } }] }, "[:digit:] is no syntax"],
  [{ networks: {} }, "needs allow or deny"],
  [{ networks: { allow: ["10.0.0.0/33"] } }, "is not a network"],
  [{ cors: { allowOrigins: ["https://a.example/"] } }, "without a path"],
  [{ maxBody: "10m" }, "a size like"],
  [{ response: { status: 204, body: "a" } }, "allows no body"],
  [{ response: {}, backends: [{ service: "a" }] }, "no effect in a rule with a response"],
])("the rule %j is rejected", (rule, message) => {
  expect(routeSchema.safeParse({ rules: [rule] }).error?.issues[0]?.message).toContain(message);
});

test.each([2_048, "2048", "2KiB"])("the size %j is stored in bytes", (maxBody) => {
  expect(routeSchema.parse({ maxBody })).toEqual({ maxBody: 2_048 });
});

const GUARDED: RouteSpec = routeSchema.parse({
  maxBody: "1KiB",
  responseHeaders: { set: { "strict-transport-security": "max-age=1" } },
  rules: [
    {
      matches: [{ path: { prefix: "/admin" } }],
      jwt: { ...jwt, claimHeaders: { "X-User": "sub" } },
    },
    { matches: [{ path: { prefix: "/moved" } }], networks: { allow: [] }, redirect: { path: "/" } },
    { matches: [{ path: { prefix: "/admin/open" } }, {}], cors: { allowOrigins: ["*"] } },
  ],
});

function decided(documents: Record<string, object>, path: string, appliesFilters = true) {
  const resources = Object.entries(documents).map(([kind, spec]) => ({
    kind,
    spec: JSON.stringify(spec),
  }));
  const rules = readRules("default/edge" as never, resources) as ServiceRules;
  return decideRoute(
    rules,
    { method: "GET", host: "", header: () => "" },
    { path, strippedPrefix: "" },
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

test.each([
  ["/admin/a", "jwt"],
  ["/open/../admin", "jwt"],
  ["//%61dmin", "jwt"],
  ["/ADMIN/a", 400],
  ["/admin;a", 400],
  ["/admin%2Fa", 400],
  ["/a/..%2Fadmin", 400],
  ["/admin/open/A;b", "cors"],
  ["/administrator", "cors"],
])("an alternative spelling of a path cannot bypass a filter: %s", (path, expected) => {
  const { backend, handling } = decided({ Route: GUARDED }, path);
  const filter = handling.filters?.find(({ field }) => field !== "maxBody")?.field;
  expect(backend.status ?? filter).toBe(expected);
});

test("a caller that cannot apply filters returns 503 only for the rules that require a filter", () => {
  const results = ["/admin", "/moved", "/"].map((path) => decided({ Route: GUARDED }, path, false));
  expect(results.map(({ backend, redirect }) => redirect ?? backend.status)).toEqual([
    503,
    503,
    undefined,
  ]);
});

test("of the forms of a Route that a replica of 0.4.0 delivers, the richest readable one applies", () => {
  const closed = { rules: [{ backends: [{ status: 503 }] }] };
  const unreadable = { rules: [{ clientCertificate: {} }] };
  const status = (forms: object) => decided({ Route: closed, ...forms }, "/admin").backend.status;
  for (const kind of ["FilteredRoute", "GuardedRoute", "FallbackRoute", "BufferedRoute"])
    expect([status({ [kind]: GUARDED }), status({ [kind]: unreadable })]).toEqual([undefined, 503]);
  expect(status({ FilteredRoute: closed, GuardedRoute: GUARDED })).toBeUndefined();
});
