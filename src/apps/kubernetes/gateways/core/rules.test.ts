import { expect, test } from "vitest";
import {
  aRoute,
  aRuleForServices,
  translateObjects,
} from "../../../../../test/support/kubernetes/gateway-api.ts";
import type { GatewayApiRoute, RouteRule } from "./objects.ts";

function ruleOf(rule: RouteRule, kind: GatewayApiRoute["kind"] = "HTTPRoute") {
  const routes = [{ ...aRoute("web", [rule]), kind }];
  return translateObjects({ routes }).documents.get("shop/edge-weir-80")?.rules?.[0];
}

test("HTTPRoute matches, filters and timeouts translate to a Weir rule", () => {
  const twice = [
    { name: "X-A", value: "1" },
    { name: "x-a", value: "2" },
  ];
  const queryParams = [{ type: "RegularExpression", name: "q", value: "a+" }];
  const rule = {
    name: "main",
    matches: [{ path: { value: "/a" }, method: "PUT", headers: twice, queryParams }],
    filters: [
      { type: "RequestHeaderModifier", requestHeaderModifier: { set: twice, remove: ["x-b"] } },
      { type: "URLRewrite", urlRewrite: { hostname: "inner", path: { replacePrefixMatch: "" } } },
      {
        type: "RequestMirror",
        requestMirror: {
          backendRef: { name: "b", port: 80 },
          fraction: { numerator: 1, denominator: 8 },
        },
      },
    ],
    backendRefs: [
      { name: "a", port: 80, weight: 3 },
      { name: "b", port: 80, weight: 0 },
    ],
    timeouts: { request: "0s", backendRequest: "1m30s5ms" },
  };
  expect(ruleOf(rule)).toEqual({
    name: "web-main",
    matches: [
      {
        path: { prefix: "/a" },
        method: "PUT",
        headers: { "x-a": "1" },
        query: { q: { regex: "a+" } },
      },
    ],
    requestHeaders: { set: { "x-a": "1" }, remove: ["x-b"] },
    rewrite: { host: "inner", prefix: "/" },
    mirror: { service: "shop/b", percent: 12.5 },
    backends: [{ service: "shop/a", weight: 3 }],
    timeout: "24h",
    attemptTimeout: "90005ms",
  });
  const requestRedirect = { scheme: "https", statusCode: 301 };
  const redirecting = {
    matches: [{ path: { type: "Exact", value: "/" } }],
    filters: [{ type: "RequestRedirect", requestRedirect }],
  };
  expect(ruleOf(redirecting)).toMatchObject({ redirect: { scheme: "https", status: 301 } });
});

test.each([
  [{ service: "shop.Orders", method: "Get" }, { grpc: { service: "shop.Orders", method: "Get" } }],
  [{ method: "Get" }, { path: { regex: "/(?:[^/]+)/(?:Get)" } }],
  [{ type: "RegularExpression", service: "^a|b$" }, { path: { regex: "/(?:a|b)/(?:[^/]+)" } }],
])("the GRPCRoute method match %o translates to the Weir match %o", (method, match) => {
  const rule = ruleOf({ matches: [{ method }], ...aRuleForServices("none") }, "GRPCRoute");
  expect(rule).toMatchObject({ matches: [match], backends: [{ status: 503 }] });
});

test("a CORS filter keeps its fields, also when combined with a redirect", () => {
  const cors = { allowOrigins: ["https://*.example.com"], allowMethods: ["*"], maxAge: 5 };
  const redirect = { type: "RequestRedirect", requestRedirect: { hostname: "other" } };
  expect(ruleOf({ ...aRuleForServices("a"), filters: [{ type: "CORS", cors }] })?.cors).toEqual(
    cors,
  );
  expect(ruleOf({ filters: [{ type: "CORS", cors: {} }, redirect] })).toMatchObject({
    cors: { allowOrigins: [] },
    redirect: { host: "other" },
  });
});
