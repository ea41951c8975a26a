import { expect, test } from "vitest";
import { serviceKey } from "../../shared/core/names.ts";
import { withDestinationGuards } from "./destination-guards.ts";
import type { GuardSpec, RouteSpec, RuleSpec } from "./route-spec.ts";
import { compileRules } from "./service-rules.ts";

const PARSERS = { regExp: (source: string) => new RegExp(`^(?:${source})$`), durationMs: Number };
const under = (prefix: string) => [{ path: { prefix } }];
const ADMIN: GuardSpec = {
  matches: under("/v1/admin"),
  externalAuth: { service: "auth", allowedResponseHeaders: ["user"] },
};
const compile = (name: string, spec: RouteSpec) =>
  compileRules(serviceKey("default", name), spec, undefined, PARSERS);

function edgeRules(rule: RuleSpec, app: RouteSpec = { guards: [ADMIN] }) {
  const edge = compile("edge", { rules: [{ backends: [{ service: "app" }], ...rule }] });
  return withDestinationGuards(edge, [compile("app", app)]).rules ?? [];
}

const NOTHING = [{ path: { exact: "/.weir-guard" } }];

test.each<[RuleSpec, object]>([
  [{}, under("/v1/admin")],
  [{ matches: [{ host: "a.test" }] }, [{ host: "a.test", path: { prefix: "/v1/admin" } }]],
  [{ matches: under("/public") }, NOTHING],
  [{ matches: under("/api"), rewrite: { prefix: "/v1" } }, under("/api/admin")],
  [{ matches: under("/api"), rewrite: { prefix: "/" } }, under("/api/v1/admin")],
  [{ matches: under("/api"), rewrite: { prefix: "/v1/admin/x" } }, under("/api")],
  [{ matches: under("/api"), rewrite: { prefix: "/v2" } }, NOTHING],
  [{ matches: under("/api"), rewrite: { path: "/v1/admin" } }, under("/api")],
  [{ matches: under("/api"), rewrite: { path: "/v1" } }, NOTHING],
  [{ matches: under("/v1"), rewrite: { prefix: "/v2" } }, under("/v1/admin")],
  [
    { matches: [{ path: { regex: "/(.*)" } }], rewrite: { path: "/$1" } },
    [{ path: { regex: "/(.*)" } }],
  ],
])("for a destination that guards /v1/admin, the rule %j closes %j", (rule, matches) => {
  const [closed, forwarding] = edgeRules(rule);
  expect(closed).toMatchObject({ name: "destination-guards", matches, response: { status: 503 } });
  expect(forwarding?.requestHeaders).toEqual({ remove: ["user"] });
});

test("a guarded rule for a host closes the requests that are rewritten to that host", () => {
  const app = { rules: [{ matches: [{ host: "admin.test" }], networks: { allow: [] } }] };
  const matches = [{ host: "a.test" }];
  expect(edgeRules({ matches }, app)[0]?.matches).toEqual(NOTHING);
  expect(edgeRules({ matches, rewrite: { host: "admin.test" } }, app)[0]?.matches).toMatchObject(
    matches,
  );
});

test("a mirror that could reach a guarded path is removed, and its original requests still pass", () => {
  const rule = { backends: undefined, mirror: { service: "app" } };
  expect(edgeRules(rule)).toMatchObject([{ matches: NOTHING }, { mirror: undefined }]);
  expect(edgeRules({ ...rule, matches: under("/public") })[1]?.mirror).toEqual(rule.mirror);
});

test("a rewrite to a guarded path of the Route's own service is closed", () => {
  const rules = [{ matches: under("/old"), rewrite: { prefix: "/v1" } }];
  const route = withDestinationGuards(compile("app", { guards: [ADMIN], rules }), []);
  expect(route.rules?.[0]?.matches).toMatchObject(under("/old/admin"));
});

test("a closed path yields to the rules that outrank its forwarding rule", () => {
  const [toApp, toPlain] = [[{ service: "app" }], [{ service: "plain" }]];
  const rules = [
    { name: "rest", backends: toApp },
    { name: "beta", matches: [{ headers: { beta: "1" } }], backends: toPlain },
    { name: "staff", matches: [{ headers: { staff: "1" } }], backends: toApp },
    { name: "v1", matches: under("/v1"), backends: toPlain },
  ];
  const guarded = compile("app", { guards: [ADMIN] });
  const { index } = compile("edge", withDestinationGuards(compile("edge", { rules }), [guarded]));
  const closed = "destination-guards/v1/admin";
  expect(index.matches.map(({ target, path }) => target.name + path)).toEqual([
    "v1/v1",
    "beta",
    closed,
    "staff",
    closed,
    "rest",
  ]);
});
