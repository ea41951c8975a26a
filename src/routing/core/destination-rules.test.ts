import { expect, test } from "vitest";
import { serviceKey } from "../../shared/core/names.ts";
import { withDestinationRules } from "./destination-rules.ts";
import type { RouteSpec, RuleSpec } from "./route-spec.ts";
import { compileRules } from "./service-rules.ts";

const PARSERS = { regExp: (source: string) => new RegExp(`^(?:${source})$`), durationMs: Number };
const under = (prefix: string) => [{ path: { prefix } }];
const TENANT = [{ subset: { tenant: "a" } }];

function closedMatches(rule: RuleSpec, app: RouteSpec) {
  const spec = { rules: [{ backends: [{ service: "shop/app" }], ...rule }] };
  const edge = compileRules(serviceKey("default", "edge"), spec, undefined, PARSERS);
  const destination = compileRules(serviceKey("shop", "app"), app, undefined, PARSERS);
  const [first, forwarding] = withDestinationRules(edge, [destination]).rules ?? [];
  return forwarding === undefined ? [] : first?.matches;
}

test.each<[RuleSpec, RuleSpec, object[]]>([
  [{}, { matches: [{ headers: { t: "a" } }], backends: TENANT }, [{ headers: { t: "a" } }]],
  [{}, { matches: [{ caller: "web" }], backends: TENANT }, [{ caller: "shop/web" }]],
  [{}, { matches: under("/old"), redirect: { path: "/new" } }, under("/old")],
  [{}, { matches: under("/admin"), backends: [{ status: 403 }] }, under("/admin")],
  [{}, { matches: under("/b"), backends: [{ service: "other" }] }, under("/b")],
  [{}, { matches: under("/slow"), timeout: "10" }, []],
  [{}, { backends: [{ service: "app" }] }, []],
  [{ matches: under("/public") }, { matches: under("/a"), backends: TENANT }, []],
  [
    { matches: under("/api"), rewrite: { prefix: "/" } },
    { matches: [{ path: { prefix: "/a" }, method: "PUT" }], backends: TENANT },
    [{ path: { prefix: "/api/a" }, method: "PUT" }],
  ],
  [
    { matches: [{ headers: { t: { prefix: "x" } } }] },
    { matches: [{ headers: { t: { present: true } } }], backends: TENANT },
    [{ headers: { t: { prefix: "x" } } }],
  ],
])("forwarding by %j to the rule %j closes %j", (forwarding, rule, matches) => {
  expect(closedMatches(forwarding, { rules: [rule] })).toMatchObject(matches);
});

test("a rule that repeats the top-level backends closes nothing", () => {
  expect(closedMatches({}, { backends: TENANT, rules: [{ backends: TENANT }] })).toEqual([]);
});
