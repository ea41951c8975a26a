import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { newFastRandom } from "../../shared/core/fast-random.ts";
import type { ServiceKey } from "../../shared/core/names.ts";
import { decideRoute, mirrorBackend } from "../core/decide.ts";
import { drawFault, FAULT_TIMED_OUT } from "../core/fault.ts";
import { isInSubset } from "../core/label-subset.ts";
import { coversHost, headerOrCookieValue, hostName, readField } from "../core/request-match.ts";
import type { ServiceRules } from "../core/service-rules.ts";
import { readRules } from "./route-documents.ts";

const v = (version: string, weight = 1) => ({ subset: { version }, weight });

function rulesOf(route: object, rollout?: object, service = "orders"): ServiceRules {
  const documents = [{ kind: "Route", spec: JSON.stringify(route) }];
  if (rollout) documents.push({ kind: "Rollout", spec: JSON.stringify(rollout) });
  const rules = readRules(`default/${service}` as ServiceKey, documents);
  if (typeof rules !== "object") throw new Error(rules);
  return rules;
}

interface Asked {
  readonly method?: string;
  readonly host?: string;
  readonly headers?: Record<string, string>;
  readonly caller?: string;
  /** The versions that have healthy instances. */
  readonly versions?: readonly string[];
  readonly others?: readonly ServiceRules[];
}

const random = newFastRandom(1);

function ask(rules: ServiceRules, path: string, asked: Asked = {}) {
  const {
    method = "GET",
    host = "orders.weir",
    headers = {},
    versions = ["v1", "v2", "v3"],
  } = asked;
  const request = { method, host, header: (name: string) => headers[name] ?? "" };
  return decideRoute(
    rules,
    request,
    { path, strippedPrefix: "" },
    {
      random,
      caller: () => asked.caller ?? "",
      rulesOf: (key) => asked.others?.find(({ service }) => service === key),
      canServe: ({ subset }) =>
        versions.some((one) => isInSubset(new Map([["version", one]]), subset)),
      stickyKey: headerOrCookieValue,
      takesCookies: () => true,
    },
  );
}

function percents(rules: ServiceRules, asked: Asked = {}) {
  const names = Array.from({ length: 4_000 }, () => ask(rules, "/", asked).backend.name);
  const groups = Object.entries(Object.groupBy(names, (name) => name));
  return Object.fromEntries(
    groups.map(([name, all = []]) => [name, 5 * Math.round(all.length / 200)]),
  );
}

describe("rule precedence does not depend on the order of the rules", () => {
  const matches = {
    all: {},
    short: { path: { prefix: "/a/" } },
    long: { path: { prefix: "/a/b" } },
    regex: { path: { regex: "/a/b/[0-9]+" } },
    exact: { path: { exact: "/a/b/1" } },
    method: { path: { prefix: "/a" }, method: "PUT" },
    header: { path: { prefix: "/a" }, headers: { A: { prefix: "1" } } },
    headers: { path: { prefix: "/a" }, headers: { a: { regex: "1.*" }, b: { present: true } } },
    query: { path: { prefix: "/a" }, query: { q: "x y" } },
    caller: { path: { prefix: "/a" }, caller: "web" },
    grpc: { grpc: { service: "shop.Orders" } },
    call: { grpc: { service: "shop.Orders", method: "Get" } },
    wildcard: { host: "*.example.com" },
    host: { host: "Shop.example.com", path: { prefix: "/shop" } },
  };
  const rules = Object.entries(matches).map(([name, match]) => ({ name, matches: [match] }));
  test.each([
    ["/x", {}, "all"],
    ["/ab", {}, "all"],
    ["/a", {}, "short"],
    ["/a/bc?q=%", {}, "short"],
    ["/a/b/c", { method: "PUT" }, "long"],
    ["/a/b/22?x", {}, "regex"],
    ["/a/b/1?x", {}, "exact"],
    ["/a", { method: "PUT", headers: { a: "1", b: "1" } }, "method"],
    ["/a?q=x+y", { headers: { a: "12" } }, "header"],
    ["/a", { headers: { a: "12", b: "1" } }, "headers"],
    ["/a?p&q=x%20y", { caller: "default/web" }, "query"],
    ["/a", { caller: "default/web" }, "caller"],
    ["/a", { caller: "shop/web" }, "short"],
    ["/shop.Orders/List", {}, "grpc"],
    ["/shop.Orders/Get", {}, "call"],
    ["/a/b/1", { host: "shop.example.com" }, "wildcard"],
    ["/shop/1", { host: "SHOP.example.com.:8080" }, "host"],
    ["/shop/1", { host: "example.com" }, "all"],
  ])("a request for %s with %o selects the most specific rule, %s", (path, asked, name) => {
    for (const order of [rules, rules.toReversed()])
      expect(ask(rulesOf({ rules: order }), path, asked).rule.name).toBe(name);
  });
});

test("the rule index finds the same rule as a linear scan of all matches [full]", async () => {
  const word = fc.constantFrom("a", "b", "c");
  const path = fc.array(word, { maxLength: 2 }).map((parts) => `/${parts.join("/")}`);
  const headers = fc.dictionary(word, fc.oneof(word, fc.record({ present: fc.boolean() })), {
    maxKeys: 2,
  });
  const kinds = fc.oneof(fc.record({ exact: path }), fc.record({ prefix: path }));
  const host = fc.constantFrom("a.x", "*.x", "*.a.x");
  const match = fc.record({ host, path: kinds, headers }, { requiredKeys: ["headers"] });
  const request = fc.record({
    host: fc.constantFrom("a.x", "b.a.x", "y"),
    headers: fc.dictionary<string, string>(word, word),
  });
  const property = fc.property(
    fc.array(match, { minLength: 30, maxLength: 60 }),
    path,
    request,
    (all, target, asked) => {
      const rules = rulesOf({ rules: all.map((one) => ({ matches: [one] })) });
      const own = { ...asked, method: "GET", header: (name: string) => asked.headers[name] ?? "" };
      const first = rules.index.matches.find(
        (one) =>
          coversHost(one.host, hostName(asked.host)) &&
          (one.pathKind === "exact"
            ? target === one.path
            : `${target}/`.startsWith(`${one.path}/`)) &&
          one.conditions.every((condition) =>
            condition.holds(readField(condition, own, target, () => "")),
          ),
      );
      expect(ask(rules, target, asked).rule).toBe(first?.target ?? rules.fallback);
    },
  );
  await fc.assert(property, { seed: 1, numRuns: 200 });
});

test("finding one of 1,000 header rules reads the request's header only twice", () => {
  const { index } = rulesOf({
    rules: Array.from({ length: 1_000 }, (_, i) => ({
      matches: [{ headers: { tenant: `t${i}` } }],
    })),
  });
  let looks = 0;
  const header = () => `t${999 + 0 * looks++}`;
  expect(index.find({ method: "GET", host: "", header }, "/", () => "")?.target.name).toBe(
    "rule-1000",
  );
  expect(looks).toBe(2);
});

test("raising a sticky split's percentage never moves a user back to the old version", () => {
  const at = (percent: number) => [
    rulesOf({ sticky: "cookie:user", backends: [v("v2", percent), v("v1", 100 - percent)] }),
    rulesOf({}, { to: { version: "v2" }, percent, sticky: "cookie:user" }),
  ];
  const users = Array.from({ length: 5_000 }, (_, i) => ({
    headers: { cookie: `a=1; user=${i}` },
  }));
  for (const kind of [0, 1]) {
    let former: Asked[] = [];
    for (const percent of [1, 10, 50, 100]) {
      const rules = at(percent)[kind] as ServiceRules;
      const moved = new Set<Asked>(
        users.filter((user) => ask(rules, "/", user).backend.name === "version=v2"),
      );
      expect(former.filter((user) => !moved.has(user))).toEqual([]);
      expect(Math.abs(moved.size / 50 - percent)).toBeLessThan(Math.sqrt(percent) / 2);
      former = [...moved];
    }
  }
});

describe("a new visitor in a cookie-sticky split", () => {
  const at = (percent: number) =>
    rulesOf({}, { to: { version: "v2" }, percent, sticky: "cookie:user" });
  const visit = (rules: ServiceRules, asked: Asked = {}) => {
    const { backend, changes } = ask(rules, "/", asked);
    return { name: backend.name, cookie: changes?.response?.added[0]?.[1].split(";")[0] };
  };

  test.each([
    ["a rollout", at(50), {}],
    ["a Route", rulesOf({ sticky: "cookie:user", backends: [v("v1"), v("v2")] }), {}],
    ["a rollout whose new version was down", at(50), { versions: ["v1"] }],
    [
      "a rollout behind another Route",
      rulesOf({ rules: [{ backends: [{ service: "orders" }] }] }, undefined, "edge"),
      {},
    ],
  ])("a sticky split keeps a new visitor on the same backend, with %s", (_, rules, first) => {
    const others = [at(50)];
    for (let user = 0; user < 100; user++) {
      const { name, cookie } = visit(rules, { others, ...first });
      const headers = { cookie: `user=${user}; ${cookie}` };
      expect(visit(rules, { others, headers })).toEqual({ name, cookie: undefined });
    }
  });

  test("a sticky split sets a cookie only for a new visitor that could get different backends", () => {
    expect(percents(at(10))).toEqual({ "version=v2": 10, "not version=v2": 90 });
    expect(visit(at(10)).cookie).toMatch(/^weir-split\.user\.default\.orders=\w+$/);
    expect(visit(at(100)).cookie).toBeUndefined();
    expect(visit(at(10), { headers: { cookie: "user=1" } }).cookie).toBeUndefined();
  });
});

describe("traffic shares", () => {
  const three = { backends: [v("v1", 50), v("v2", 25), v("v3", 25)] };
  const to = { version: "v2" };
  test.each([
    [
      "follow the weights",
      three,
      undefined,
      {},
      { "version=v1": 50, "version=v2": 25, "version=v3": 25 },
    ],
    [
      "of an empty subset go to the others",
      three,
      undefined,
      { versions: ["v2", "v3"] },
      { "version=v2": 50, "version=v3": 50 },
    ],
    [
      "stay in the subsets when none has an instance",
      three,
      undefined,
      { versions: ["v4"] },
      { "version=v1 and others": 100 },
    ],
    [
      "stay with whenEmpty: fail",
      { backends: [v("v1"), v("v4")], whenEmpty: "fail" },
      undefined,
      {},
      { "version=v1": 50, "version=v4": 50 },
    ],
    [
      "of an empty rule stay in that rule",
      { backends: [v("v1")], rules: [{ backends: [v("v4")] }] },
      undefined,
      {},
      { "version=v4": 100 },
    ],
    [
      "are divided by a rollout",
      {},
      { to, percent: 25 },
      {},
      { "not version=v2": 75, "version=v2": 25 },
    ],
    [
      "of a rollout never fail",
      { whenEmpty: "fail" },
      { to, percent: 50 },
      { versions: ["v1"] },
      { "not version=v2": 100 },
    ],
    ["leave out what is retired", {}, { to, retired: [to] }, {}, { "not version=v2": 100 }],
    [
      "of a rule that names a version are its own",
      { rules: [{ backends: [v("v2")] }] },
      { to, retired: [to] },
      {},
      { "version=v2": 100 },
    ],
  ])("the backends' shares of traffic %s", (_, route, rollout, asked, expected) => {
    expect(percents(rulesOf(route, rollout), asked)).toEqual(expected);
  });
});

test("a rule that forwards to another service is combined with that service's rule, without further hops", () => {
  const to = (service: string, more: object) => ({ rules: [{ backends: [{ service }], ...more }] });
  const first = rulesOf(
    to("carts", {
      timeout: "1s",
      attemptTimeout: "1s",
      requestHeaders: { set: { a: "1", b: "1" } },
    }),
  );
  const second = rulesOf(
    to("orders", { timeout: "2s", requestHeaders: { set: { B: "2" } } }),
    undefined,
    "carts",
  );
  const { backend, handling, rule } = ask(first, "/", { others: [first, second] });
  expect([backend.service, rule.name]).toEqual(["default/orders", "default"]);
  expect(handling).toMatchObject({ timeoutMs: 2_000, attemptTimeoutMs: 1_000 });
  expect(handling.changes?.request?.lines).toBe("a: 1\r\nb: 2\r\n");
});

test.each([
  [{ prefix: "/new/" }, "shop.example:8080", "http://shop.example:8080/new/7?q"],
  [{ path: "/one", port: 80 }, "shop.example:8080", "http://shop.example/one?q"],
  [{ scheme: "https" }, "[::1]:8080", "https://[::1]/old/7?q"],
  [{ host: "other.example", prefix: "/" }, "shop.example", "http://other.example/7?q"],
  [{ path: "//other.example" }, "", "/other.example?q"],
])("the redirect %o from %s leads to %s", (redirect, host, location) => {
  const rules = rulesOf({ rules: [{ matches: [{ path: { prefix: "/old" } }], redirect }] });
  expect(ask(rules, "/old/7?q", { host }).redirect).toEqual({ status: 302, location });
});

test("the share of a backend without instances does not go to a backend that returns a fixed status", () => {
  const rules = rulesOf({ rules: [{ backends: [{ status: 500 }, v("v1"), v("v4", 2)] }] });
  expect(percents(rules)).toEqual({ "status 500": 25, "version=v1": 75 });
});

test("the port that a rule selects is kept unless the target service's rule selects another port or service", () => {
  const edge = rulesOf(
    { rules: [{ backends: [{ service: "orders", port: "admin" }] }] },
    undefined,
    "edge",
  );
  const portWith = (backend: object) =>
    ask(edge, "/", { others: [rulesOf({ rules: [{ backends: [backend] }] })] }).port;
  const backends = [v("v1"), { port: "web" }, { service: "carts" }];
  expect(backends.map(portWith)).toEqual(["admin", "web", undefined]);
});

test("an injected delay that exceeds the attempt timeout ends the attempt as a timeout", () => {
  const fault = { delayMs: 50, delayShare: 1, abortStatus: 503, abortShare: 1 };
  expect(drawFault(fault, 100, random)).toEqual({ delayMs: 50, status: 503 });
  expect(drawFault(fault, 20, random)).toEqual({ delayMs: 20, status: FAULT_TIMED_OUT });
});

test("a regex that is prone to catastrophic backtracking runs in linear time", () => {
  const rules = rulesOf({ rules: [{ matches: [{ path: { regex: "/(a+)+b" } }] }] });
  expect(ask(rules, `/${"a".repeat(5_000)}`).rule.name).toBe("default");
});

test.each([
  [{ matches: [{ path: { regex: "(a)\\1" } }] }, "linear time"],
  [{ matches: [{ path: { regex: "a)|(b" } }] }, "linear time"],
  [{ matches: [{ path: { prefix: "/a", exact: "/a" } }] }, "exactly one of"],
  [{ matches: [{ headers: { host: "a" } }] }, "use the field `host`"],
  [{ requestHeaders: { set: { a: "1\r\nb: 2" } } }, "printable ASCII"],
  [{ requestHeaders: { remove: ["Content-Length"] } }, "no rule may change"],
  [{ requestHeaders: { set: { "x-weir-caller": "a" } } }, "no rule may change"],
  [{ backends: [{ status: 500, service: "a" }] }, "no service, subset or port"],
  [{ backends: [{}, { status: 503, fallback: true }] }, "cannot be a fallback"],
  [{ rewrite: { path: "/a b" } }, "no query, space"],
  [{ matches: [{ path: { exact: "/a" } }], rewrite: { prefix: "/" } }, "by prefix"],
  [{ redirect: { path: "/a" }, timeout: "1s" }, "has no effect"],
  [{ redirect: { status: 301 } }, "the same URL"],
  [{ backends: [v("v1", 0)] }, "weight above 0"],
  [{ mirror: { percent: 5 } }, "needs a service or a subset"],
  [{ name: "default" }, "is taken"],
])("the rule %j is rejected", (rule, why) => {
  expect(() => rulesOf({ rules: [rule] })).toThrow(why);
});

describe("a rollout within a subset that is chosen outside the service's rules", () => {
  const to = { version: "v2" };
  const backends = [{ service: "orders", subset: { pool: "" } }];
  const edge = rulesOf({ rules: [{ backends }] }, undefined, "edge");
  const aborted = rulesOf({}, { to, retired: [to] });

  test("a rollout also splits the traffic that another service's rule sends to a subset of instances", () => {
    expect(percents(edge, { others: [rulesOf({}, { to, percent: 10 })] })).toEqual({
      "pool= not version=v2": 90,
      "pool=,version=v2": 10,
    });
  });

  test("a rollout falls back to its retired version if the selected subset has no other instances", () => {
    expect(percents(edge, { others: [aborted] })).toEqual({ "pool= not version=v2": 100 });
    expect(percents(edge, { others: [aborted], versions: ["v2"] })).toEqual({ "pool=": 100 });
  });

  test("shadow traffic is not sent to the version that a rollout has retired", () => {
    const facts = {
      random,
      caller: () => "",
      rulesOf: () => aborted,
      canServe: () => true,
      stickyKey: headerOrCookieValue,
    };
    const request = { method: "GET", host: "", header: () => "" };
    expect(mirrorBackend(aborted.whole, request, facts).name).toBe("not version=v2");
  });
});
