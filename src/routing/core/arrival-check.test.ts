import { expect, test } from "vitest";
import { compileRouteSpec } from "../../../test/support/mesh/generated-routes.ts";
import { checkArrival, type RequestWithPath } from "./arrival-check.ts";
import { decodeView } from "./request-view.ts";
import type { RouteSpec } from "./route-spec.ts";

const networks = { allow: ["10.0.0.0/8"] };
const FACTS = { caller: () => "", isFromProxy: true, isServedHere: () => true };

function requestOf(host: string, path: string, method: string, v: string): RequestWithPath {
  return { host, path, method, header: (name) => (name === "v" ? v : "") };
}

test.each([
  ["/static/a", "/public/a", 0],
  ["/admin", "/public/a", 1],
  ["/static/a", "/other", 1],
])("a request for %s whose view names %s needs %i filters", (arrived, path, count) => {
  const matches = [{ path: { prefix: "/public" } }];
  const rules = compileRouteSpec({
    guards: [{ except: matches, networks }],
    rules: [{ matches, rewrite: { prefix: "/static" }, requestHeaders: { add: { v: "1" } } }],
  });
  const view = { host: "a.test", path, headers: [], client: "", delegated: [] };
  const check = checkArrival(rules, requestOf("a.test", arrived, "GET", "1"), view, FACTS);
  expect([check?.path, check?.filters.length]).toEqual([arrived, count]);
});

const API = { matches: [{ path: { prefix: "/api" } }] };
const NOT_FOUND = { backends: [{ status: 404 }] };

test.each<[string, RouteSpec, string, number]>([
  [
    "a guarded rule",
    { rules: [{ ...API, networks, rewrite: { prefix: "/" } }, NOT_FOUND] },
    "/orders",
    1,
  ],
  [
    "a guard",
    { guards: [{ ...API, networks }], rules: [{ ...API, rewrite: { prefix: "/v2" } }, NOT_FOUND] },
    "/V2/orders",
    1,
  ],
  [
    "a guard and a whole path",
    { guards: [{ ...API, networks }], rules: [{ ...API, rewrite: { path: "/v2" } }, NOT_FOUND] },
    "/v2",
    1,
  ],
  [
    "a guard of other paths",
    {
      guards: [{ matches: [{ path: { prefix: "/api/admin" } }], networks }],
      rules: [{ ...API, rewrite: { prefix: "/" } }, NOT_FOUND],
    },
    "/orders",
    0,
  ],
  [
    "a rule for other paths",
    { rules: [{ ...API, networks, rewrite: { prefix: "/v2" } }, NOT_FOUND] },
    "/health",
    0,
  ],
])(
  "a path that only a rewrite offers needs the filters of its original: %s",
  (_, route, path, count) => {
    const check = checkArrival(
      compileRouteSpec(route),
      requestOf("a.test", path, "GET", ""),
      undefined,
      FACTS,
    );
    expect(check?.filters).toHaveLength(count);
  },
);

test.each([
  "null",
  "[]",
  '{"host":"a","headers":[],"client":"","delegated":[],"path":"/a b"}',
  '{"host":"a\\r\\nx: y","headers":[],"client":"","delegated":[]}',
  '{"host":"a","headers":[["cookie","a\\r\\nx: y"]],"client":"","delegated":[]}',
  '{"host":"a","headers":[["cookie"]],"client":"","delegated":[]}',
])("the malformed view %s is ignored", (text) => {
  expect(decodeView(text)).toBeUndefined();
});
