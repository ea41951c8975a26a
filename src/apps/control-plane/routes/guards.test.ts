import * as fc from "fast-check";
import { expect, test } from "vitest";
import { aControlPlane } from "../../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../../test/support/determinism/fake-clock.ts";
import {
  arbitraryLocations,
  arbitraryMatches,
  compileRouteSpec,
  routeDecisionFor,
  SAMPLE_REQUESTS,
  type SampleRequest,
} from "../../../../test/support/mesh/generated-routes.ts";
import { withoutGuards } from "../../../routing/core/guarded-route.ts";
import type { MatchSpec, RouteSpec } from "../../../routing/core/route-spec.ts";
import type { ServiceRules } from "../../../routing/core/service-rules.ts";
import { serviceKey } from "../../../shared/core/names.ts";
import { guardBypassWarnings } from "./core/bypassed-guards.ts";

const SEEDED = { seed: 1, numRuns: 150 };
const networks = { allow: ["10.0.0.0/8"] };
const jwt = { issuer: "a", audiences: ["b"], jwksUri: "https://a.example/keys" };
const ADMIN = { path: { prefix: "/admin" } };

function requestsOf(matches: readonly MatchSpec[]): SampleRequest[] {
  const alone = compileRouteSpec({ rules: [{ matches }] });
  return SAMPLE_REQUESTS.filter(
    (request) => routeDecisionFor(alone, request).rule !== alone.fallback,
  );
}

function guardsFor(rules: ServiceRules, request: SampleRequest): string[] {
  return routeDecisionFor(rules, request).handling.filters?.map(({ rule }) => rule) ?? [];
}

test("`weir apply` warns about every rule that lets requests bypass another rule's access restrictions [full]", async () => {
  const { routes } = aControlPlane(new FakeClock()).access;
  const rule = fc.record({
    matches: arbitraryMatches,
    networks: fc.constantFrom(undefined, networks, { allow: [] }),
  });
  let bypassCount = 0;
  const property = fc.property(fc.array(rule, { minLength: 2, maxLength: 5 }), (specs) => {
    const rules = compileRouteSpec({ rules: specs });
    const { warnings } = routes.review(
      { name: "ann", peer: "" },
      serviceKey("default", "edge"),
      JSON.stringify({ rules: specs }),
    );
    for (const { name, spec } of rules.rules.filter(({ isGuarded }) => isGuarded)) {
      const served = requestsOf(spec.matches ?? [])
        .map((one) => routeDecisionFor(rules, one))
        .filter(({ backend }) => backend.status === undefined);
      for (const taker of new Set(served.map((decision) => decision.rule))) {
        if (JSON.stringify(taker.spec.networks) === JSON.stringify(spec.networks)) continue;
        bypassCount++;
        expect(warnings.join("\n")).toMatch(
          new RegExp(`rule ${taker.name} (takes|may take) requests from rule ${name} `),
        );
      }
    }
  });
  await fc.assert(property, SEEDED);
  expect(bypassCount).toBeGreaterThan(50);
});

test("a Route's guard protects every request that it matches, whichever rule routes the request [full]", async () => {
  const someRules = fc.array(fc.record({ matches: arbitraryMatches }), { maxLength: 4 });
  const property = fc.property(arbitraryLocations, someRules, (matches, specs) => {
    const route = { guards: [{ matches, networks }], rules: specs };
    const rules = compileRouteSpec(route);
    const guardless = compileRouteSpec(withoutGuards(route));
    const servedBy = (
      form: ServiceRules,
      requests: SampleRequest[],
      appliesFilters = true,
    ): SampleRequest[] =>
      requests.filter(
        (one) => routeDecisionFor(form, one, appliesFilters).backend.status === undefined,
      );
    const guarded = SAMPLE_REQUESTS.filter((one) => guardsFor(rules, one).length > 0);
    const matching = requestsOf(matches);
    expect(matching.filter((one) => !guarded.includes(one))).toEqual([]);
    expect([servedBy(rules, guarded, false), servedBy(guardless, matching)]).toEqual([[], []]);
  });
  await fc.assert(property, SEEDED);
});

test.each([
  ["/admin", true],
  ["/ADMIN/a", true],
  ["/admin;a", true],
  ["/admin%2fa", true],
  ["//%61dmin", true],
  ["/admin/login/../users", true],
  ["/admin/LOGIN", true],
  ["/admin/users;.css", true],
  ["/admin/login", false],
  ["/admin/Main.css", false],
  ["/administrator", false],
])("a guard on /admin skips its listed exceptions (path %s, guarded: %s)", (path, isGuarded) => {
  const except = [{ path: { prefix: "/admin/login" } }, { path: { regex: ".*\\.css" } }];
  const rules = compileRouteSpec({
    guards: [{ matches: [{ ...ADMIN, host: "a.test" }], except, networks }],
  });
  expect(guardsFor(rules, { host: "A.test.:443", path })).toEqual(isGuarded ? ["guard-1"] : []);
});

test.each<[MatchSpec, string | undefined]>([
  [{ host: "shop.test" }, "GET shop.test/admin"],
  [{ host: "*.test", method: "PUT", query: { a: "b c" } }, "PUT any.test/admin?a=b%20c"],
  [{ path: { regex: ".*\\.(css|js)" } }, "GET any.example/admin/a.css"],
  [
    { ...ADMIN, headers: { v: { regex: "v\\d{2}" } }, caller: "web" },
    'GET any.example/admin with v: "v11" from default/web',
  ],
  [{ path: { regex: "/api/(a|b)" } }, undefined],
  [{ host: "shop.test", path: { prefix: "/administrator" } }, undefined],
  [{}, undefined],
])(
  "a rule that matches %j is checked for bypassing the restricted /admin rule (example request in the warning: %s)",
  (match, example) => {
    const rules = compileRouteSpec({
      rules: [
        { name: "office", matches: [ADMIN], networks },
        { name: "shop", matches: [match] },
      ],
    });
    const warning = `rule shop takes requests from rule office without its networks, for example ${example}`;
    expect(guardBypassWarnings(rules)).toEqual(example === undefined ? [] : [warning]);
  },
);

test("a Route review gives no bypass warning for a catch-all response, or if the restricted rule repeats its match for the other rule's host", () => {
  const host = "shop.test";
  const rules = [
    { matches: [ADMIN, { ...ADMIN, host }], networks },
    { matches: [{ host }] },
    { response: { status: 404 } },
  ];
  expect(guardBypassWarnings(compileRouteSpec({ rules }))).toEqual([]);
});

const EDGE = { kind: "Route", namespace: "default", name: "edge" };
const CHANGE = { etag: "", isValidateOnly: false, requestId: "" };
const ANN = { name: "ann", peer: "" };
const under = (prefix: string): MatchSpec[] => [{ path: { prefix } }];
const TO_APP = { backends: [{ service: "app" }] };
const OFFICE = { name: "office", matches: [ADMIN], networks };
const SHOP = { name: "shop", matches: [{ host: "shop.test" }] };
const V1 = { name: "v1", matches: under("/v1"), rewrite: { prefix: "/" }, ...TO_APP };
const V1_REGEX = { ...V1, matches: [{ path: { regex: "/v1/(.*)" } }], rewrite: { path: "/$1" } };

function aRouteStore() {
  const { resources } = aControlPlane(new FakeClock()).access;
  const apply = (route: RouteSpec, isImported = false) => {
    const wanted = { ...EDGE, spec: JSON.stringify(route), etag: "", source: "", isImported };
    return resources.apply(ANN, [wanted], CHANGE);
  };
  return { resources, apply };
}

test.each<[string, RouteSpec, string]>([
  ["a host", { rules: [OFFICE, SHOP] }, "rule shop takes requests from rule office"],
  ["a longer prefix", { rules: [OFFICE, { matches: under("/admin/a") }] }, "any.example/admin/a"],
  ["a method", { rules: [OFFICE, { matches: [{ ...ADMIN, method: "PUT" }] }] }, "PUT any.example"],
  ["a regex", { rules: [OFFICE, { matches: [{ path: { regex: ".*\\.js" } }] }] }, "/admin/a.js"],
  [
    "a host with a filter of its own",
    { rules: [OFFICE, { ...SHOP, networks: { deny: ["10.1.0.0/16"] } }] },
    "without its networks",
  ],
  [
    "a host, despite a fixed 403",
    { rules: [{ matches: [ADMIN], response: { status: 403 } }, SHOP] },
    "without its response",
  ],
  [
    "a rewrite, despite a guarded rule",
    { rules: [{ ...OFFICE, ...TO_APP }, V1] },
    "rule v1 reaches /admin of its backend without the filters of office, for example GET any.example/v1/admin",
  ],
  ["a rewrite, despite a guard", { guards: [OFFICE], rules: [TO_APP, V1] }, "/v1/admin"],
  ["a regex rewrite", { guards: [OFFICE], rules: [TO_APP, V1_REGEX] }, "any.example/v1/admin"],
  [
    "a rewrite, despite a fixed 403",
    { rules: [{ matches: [ADMIN], response: { status: 403 } }, TO_APP, V1] },
    "rule v1 reaches /admin",
  ],
  [
    "the path that a guarded one is rewritten to",
    { guards: [{ jwt }, { matches: under("/v1/admin"), networks }], rules: [TO_APP, V1] },
    "without the filters of guard-2, for example GET any.example/admin",
  ],
  [
    "another name of a guard's host",
    { guards: [{ matches: [{ host: "edge.weir" }], networks }] },
    "guard guard-1 matches the host edge.weir",
  ],
  [
    "another name of a guarded rule's host",
    { rules: [{ matches: [{ host: "edge.weir" }], jwt }] },
    "rule rule-1 matches the host edge.weir",
  ],
])("a Route that opens a guarded path through %s is refused", async (_, route, reason) => {
  await expect(aRouteStore().apply(route)).rejects.toThrow(reason);
});

test.each<[string, RouteSpec]>([
  ["a guard beside a host", { guards: [OFFICE], rules: [SHOP] }],
  ["the same filter in both rules", { rules: [OFFICE, { ...SHOP, networks }] }],
  ["a host that only redirects", { rules: [OFFICE, { ...SHOP, redirect: { host: "a.test" } }] }],
  ["a host with a fixed response", { rules: [OFFICE, { ...SHOP, response: {} }] }],
  ["a host beside a fixed page", { rules: [{ matches: [ADMIN], response: {} }, SHOP] }],
  [
    "an inner path with a filter of its own",
    { rules: [OFFICE, { matches: under("/admin/a"), networks: { allow: ["10.1.0.0/16"] } }] },
  ],
  [
    "an inner path below a fixed 404",
    { rules: [{ matches: [ADMIN], response: { status: 404 } }, { matches: under("/admin/a") }] },
  ],
  [
    "a rewrite for another backend",
    { guards: [OFFICE], rules: [{ backends: [{ service: "web" }] }, V1] },
  ],
  [
    "a regex rewrite to other pages",
    { guards: [OFFICE], rules: [TO_APP, { ...V1_REGEX, rewrite: { path: "/api/$1" } }] },
  ],
  ["a rewrite beside a fixed page", { rules: [{ matches: [ADMIN], response: {} }, TO_APP, V1] }],
  ["a rewrite beside a 404 for all other paths", { rules: [{ response: { status: 404 } }, V1] }],
  [
    "a fixed 404 for a path that no other rule serves",
    { rules: [{ matches: [ADMIN], response: { status: 404 } }, V1] },
  ],
  ["a rewrite that the guard sees", { guards: [OFFICE], rules: [{ ...V1, backends: undefined }] }],
  ["a rewrite with a filter of its own", { guards: [OFFICE], rules: [TO_APP, { ...V1, jwt }] }],
  [
    "a rewrite whose path the guard lists",
    { guards: [{ networks, matches: [ADMIN, ...under("/v1/admin")] }], rules: [TO_APP, V1] },
  ],
  [
    "a rewrite whose path the guard exempts",
    { guards: [{ ...OFFICE, except: under("/v1") }], rules: [TO_APP, V1] },
  ],
  [
    "1,500 hosts with filters",
    {
      rules: Array.from({ length: 1_500 }, (_, i) => ({ matches: [{ host: `h${i}` }], networks })),
    },
  ],
])("a Route with %s is accepted", async (_, route) => {
  expect(await aRouteStore().apply(route)).toHaveLength(1);
});

test("a stored Route with an open path can be imported and applied again, but not changed or rolled back to", async () => {
  const { resources, apply } = aRouteStore();
  const route = { rules: [OFFICE, SHOP] };
  const [{ revision } = expect.unreachable()] = await apply(route, true);
  expect(await apply(route)).toMatchObject([{ revision }]);
  await expect(apply({ ...route, requestId: true })).rejects.toThrow("rule office");
  await apply({ guards: [OFFICE], rules: [SHOP] });
  await expect(resources.rollback(ANN, EDGE, revision.revision, CHANGE)).rejects.toThrow(
    "rule office",
  );
});

test("a Route too large to convert for xDS clients makes them return 503", () => {
  const rules = Array.from({ length: 1_100 }, (_, i) => ({ matches: [{ host: `h${i}.test` }] }));
  const guard = { matches: ["/a", "/b", "/c"].map((prefix) => ({ path: { prefix } })), networks };
  expect(withoutGuards({ guards: [guard], rules }).rules).toEqual([
    { name: "guard-1", backends: [{ status: 503 }], whenEmpty: "fail" },
  ]);
  expect(guardBypassWarnings(compileRouteSpec({ rules: [guard, ...rules] })).at(-1)).toContain(
    "too many",
  );
});

test.each<[object, string]>([
  [{ guards: [{ matches: [ADMIN] }] }, "needs networks, jwt or externalAuth"],
  [{ guards: [{ networks, except: [{}] }] }, "needs a host or a path"],
  [{ guards: [{ networks, matches: [] }] }, "is empty"],
  [{ guards: [{ networks, name: "a" }], rules: [{ name: "a" }] }, "is taken"],
  [{ guards: [{ jwt: { ...jwt, otherIssuers: [jwt] } }] }, "same issuer twice"],
  [{ guards: [{ jwt: { ...jwt, requiredClaims: { a: ["b"] } } }] }, "anyOf"],
  [{ guards: [{ jwt: { ...jwt, requiredClaims: { a: {} } } }] }, "anyOf"],
  [{ errorPages: [{ statuses: [302], body: "" }] }, "400"],
])("validation rejects the invalid Route %j", (route, message) => {
  expect(() => compileRouteSpec(route)).toThrow(message);
});

test.each<[MatchSpec["path"], string]>([
  [{ prefix: "/api/admin" }, "/api;a%2Fb/admin"],
  [{ prefix: "/admin" }, "/;a%5Cb/admin"],
  [{ exact: "/users:purge" }, "/users%3apurge"],
  [{ prefix: "/%40admin" }, "/@admin/a"],
  [{ prefix: "/caf%C3%A9" }, "/caf\xc3\xa9"],
  [{ regex: "/users/[^/]+/keys" }, "/users/a%2Fb/KEYS"],
])("access restrictions on the path %j also cover the alternative spelling %s", (path, sent) => {
  const specs = [{ matches: [{ path }], networks }];
  const outcomes = [sent, `/open${sent}`].map((one) => [
    guardsFor(compileRouteSpec({ guards: specs }), { host: "a", path: one }),
    routeDecisionFor(compileRouteSpec({ rules: specs }), { host: "a", path: one }).backend.status,
  ]);
  expect(outcomes).toEqual([
    [["guard-1"], 400],
    [[], undefined],
  ]);
});

test.each([
  ["/userAdmin/.*", "/userAdmin;a/b", true],
  ["/(?<Id>[A-Z]{16})\\b/\\D", "/abcdefghijklmnop/x", true],
  ["/caf%c3%a9", "/CAF%C3%A9", true],
  ["/[A-C]\\D", "/a1", false],
  ["/[A-C]\\D", "/dx", false],
])(
  "a guard with the path regex %s also matches other spellings of a path (path %s, guarded: %s)",
  (regex, path, isGuarded) => {
    const rules = compileRouteSpec({ guards: [{ matches: [{ path: { regex } }], networks }] });
    expect(guardsFor(rules, { host: "a", path })).toEqual(isGuarded ? ["guard-1"] : []);
  },
);
