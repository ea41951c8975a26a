import { expect, test } from "vitest";
import type { ServiceKey } from "../../shared/core/names.ts";
import { normalizePath } from "../../shared/core/normal-path.ts";
import { AccessIndex } from "./access-index.ts";
import { type AccessRule, isCallerPattern, readAccessSpec } from "./access-rules.ts";

test.each([
  ["/", "/"],
  ["/a/b.c", "/a/b.c"],
  ["//a///b/", "/a/b/"],
  ["/a/./b/../c", "/a/c"],
  ["/a/b/..", "/a/"],
  ["/../..", "/"],
  ["/a/%2e%2E/%62", "/b"],
  ["/a%2fb%c3%a4", "/a%2Fb%C3%A4"],
  ["/.well-known/..a", "/.well-known/..a"],
])("the request path %s is normalised to %s", (path, normal) => {
  expect(normalizePath(path)).toBe(normal);
  expect(normalizePath(normal)).toBe(normal);
});

test.each([
  "*",
  "",
  "/a/..;/b",
  "/a/..%2Fb",
  "/a/x%2f..%2f../b",
  "/a/..\\b",
  "/a/%5c../b",
  "/a/%252e%252e/b",
  "/a%00",
  "/a/%%32%65",
])("the path %s is rejected as ambiguous", (path) => expect(normalizePath(path)).toBeUndefined());

test.each([
  ["web", "ns/shop/svc/web", true],
  ["web", "ns/other/svc/web", false],
  ["other/web", "ns/other/svc/web", true],
  ["shop/web", "ns/shop/svc/web", true],
  ["other/*", "ns/other/svc/web", true],
  ["other/*", "ns/shop/svc/web", false],
  ["ann", "operator/ann", false],
  ["spiffe://weir/operator/ann", "operator/ann", true],
  ["*", "operator/ann", true],
])(
  "for an access rule in the namespace shop, matching the pattern %s against the caller %s gives %s",
  (pattern, path, isNamed) => {
    expect(isCallerPattern(pattern)).toBe(true);
    const index = new AccessIndex([{ callers: [pattern] }]);
    const service = "shop/orders" as ServiceKey;
    expect(index.rulesFor(`spiffe://weir/${path}`, service) !== 0n).toBe(isNamed);
    expect(index.rulesFor("", service)).toBe(0n);
  },
);

function matchAccessRules(rules: AccessRule[], method: string, target: string): string | undefined {
  const index = new AccessIndex(rules);
  return index.match(index.all, method, target);
}

test("an access rule with methods and paths allows only HTTP requests that match both", () => {
  const rules = [
    { methods: ["GET"], paths: ["/a"] },
    { methods: ["PUT", "CONNECT"] },
    { paths: ["/*"], methods: ["X"] },
  ];
  expect(matchAccessRules(rules, "GET", "/a?x")).toBe("/a?x");
  expect(matchAccessRules(rules, "GET", "/a/")).toBeUndefined();
  expect(matchAccessRules(rules, "PUT", "//b")).toBe("//b");
  expect(matchAccessRules(rules, "CONNECT", "")).toBeUndefined();
  expect(matchAccessRules([{ paths: ["/*"] }], "CONNECT", "")).toBeUndefined();
  expect(matchAccessRules([{}], "CONNECT", "")).toBe("");
});

test.each([
  '{"deny":[]}',
  '{"allow":[{"callers":["*"],"hosts":["a"]}]}',
  '{"mode":"x"}',
  "[]",
  "{",
])("the Access spec %s is rejected rather than partly applied", (json) =>
  expect(readAccessSpec(json)).toBeUndefined(),
);
