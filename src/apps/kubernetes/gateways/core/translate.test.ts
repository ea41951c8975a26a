import { describe, expect, test } from "vitest";
import {
  aGateway,
  aGrant,
  aRoute,
  aRuleForServices,
  aService,
  type ClusterObjects,
  GATEWAY_CLASS,
  HTTP_LISTENER,
  translateObjects,
} from "../../../../../test/support/kubernetes/gateway-api.ts";
import { readRules } from "../../../../routing/schema/route-documents.ts";
import type { ServiceKey } from "../../../../shared/core/names.ts";
import type { GatewayApiRoute, RouteRule } from "./objects.ts";

const EDGE = "shop/edge-weir-80";
const OF_A = { parentRefs: [{ group: "", kind: "Service", name: "a" }] };

/** The backends that an agent selects for a URL. */
function backendsAt(objects: ClusterObjects, url: string, key = EDGE): string {
  const spec = JSON.stringify(translateObjects(objects).documents.get(key));
  const rules = readRules(key as ServiceKey, [{ kind: "Route", spec }]);
  if (typeof rules !== "object") throw new Error(rules);
  const { host, pathname } = new URL(`http://${url}`);
  const match = rules.index.find({ method: "GET", host, header: () => "" }, pathname, () => "");
  return match?.target.split.backends.map(({ name }) => name).join(", ") ?? "no rule";
}

function verdictOf(route: GatewayApiRoute, objects: ClusterObjects = {}) {
  return translateObjects({ ...objects, routes: [route, ...(objects.routes ?? [])] }).verdicts.get(
    route,
  )?.[0];
}

const at = (value: string, rule: object): RouteRule => ({
  matches: [{ path: { value } }],
  ...rule,
});
const since = (year: number, route: GatewayApiRoute): GatewayApiRoute => ({
  ...route,
  metadata: { ...route.metadata, creationTimestamp: `${year}-01-01T00:00:00Z` },
});

describe("a request is routed by the most specific listener on its port", () => {
  const hosts = { exact: "a.example.com", wild: "*.example.com" };
  const listeners = Object.entries(hosts).map(([name, hostname]) => ({
    ...HTTP_LISTENER,
    name,
    hostname,
  }));
  const on = (sectionName: string) => ({ parentRefs: [{ name: "edge", sectionName }] });
  const objects = {
    gateways: [aGateway([HTTP_LISTENER, ...listeners])],
    routes: [
      aRoute("exact", [at("/only", aRuleForServices("a"))], on("exact")),
      aRoute("wild", [aRuleForServices("b")], { ...on("wild"), hostnames: ["*.com"] }),
      aRoute("any", [aRuleForServices("a", "b")], {
        ...on("http"),
        hostnames: ["a.example.com", "example.com"],
      }),
    ],
  };
  test.each([
    ["a.example.com:8080/only/1", "shop/a"],
    ["a.example.com/", "status 404"],
    ["x.y.example.com/", "shop/b"],
    ["example.com/", "shop/a, shop/b"],
    ["other.com/", "status 404"],
  ])("with overlapping listeners, a request for %s is routed to %s", (url, backends) =>
    expect(backendsAt(objects, url)).toBe(backends),
  );
});

test("when several routes match a request equally well, the oldest route wins", () => {
  const routes = [
    since(2021, aRoute("a", [aRuleForServices("a")])),
    since(2020, aRoute("c", [aRuleForServices("a")])),
    since(2020, aRoute("b", [aRuleForServices("b")])),
  ];
  expect(backendsAt({ routes }, "x/")).toBe("shop/b");
  expect(translateObjects({ routes: routes.toReversed() }).documents).toEqual(
    translateObjects({ routes }).documents,
  );
});

describe("backend references", () => {
  const ports = [
    { name: "web", port: 80 },
    { name: "tls", port: 443, appProtocol: "https" },
    { name: "dns", port: 53, protocol: "UDP" },
  ];
  const services = [aService("many", { ports }), aService("alias", { type: "ExternalName" })];
  test.each([
    [{ name: "many" }, [], "shop/many port web", undefined],
    [{ name: "many", port: 53 }, [], "status 500", "BackendNotFound"],
    [{ name: "many", port: 443 }, [], "status 500", "UnsupportedProtocol"],
    [{ name: "alias" }, [], "status 500", "InvalidKind"],
    [{ name: "a", kind: "Bucket" }, [], "status 500", "InvalidKind"],
    [{ name: "none" }, [], "status 500", "BackendNotFound"],
    [
      { name: "a", namespace: "other" },
      [aGrant("GRPCRoute", "Service"), aGrant("HTTPRoute", "Service", "b")],
      "status 500",
      "RefNotPermitted",
    ],
    [{ name: "a", namespace: "other" }, [aGrant("HTTPRoute", "Service")], "other/a", undefined],
  ])(
    "the backend reference %o with the grants %j resolves to %s",
    (reference, grants, backend, reason) => {
      const route = aRoute("web", [
        {
          backendRefs: [
            { port: 80, ...reference },
            { name: "b", port: 80 },
          ],
        },
      ]);
      const objects = { routes: [route], services, grants };
      expect(backendsAt(objects, "x/")).toBe(`${backend}, shop/b`);
      expect(translateObjects(objects).verdicts.get(route)?.[0]?.unresolved?.reason).toBe(reason);
      expect(translateObjects(objects).services.size).toBe(reason === undefined ? 2 : 1);
    },
  );
});

describe("unsupported rules", () => {
  const mirror = { type: "RequestMirror", requestMirror: { backendRef: { name: "b", port: 80 } } };
  const framing = {
    type: "RequestHeaderModifier",
    requestHeaderModifier: { remove: ["content-length"] },
  };
  test.each([
    [{ filters: [{ type: "ExternalAuth" }] }, "the filter ExternalAuth is not supported"],
    [{ filters: [mirror, mirror] }, "only one mirror"],
    [{ filters: [framing] }, "no rule may change"],
    [{ sessionPersistence: {} }, "sessionPersistence is not supported"],
    [{ backendRefs: [{ name: "a", port: 80, filters: [mirror] }] }, "filters of a backend"],
    [
      {
        matches: [
          { path: { value: "/x" } },
          { path: { type: "RegularExpression", value: "(a)\\1" } },
        ],
      },
      "linear time",
    ],
  ])("requests that match an unsupported rule with %j get status 500", (fields, text) => {
    const rule = at("/x", { ...aRuleForServices("a"), ...fields });
    const route = aRoute("web", [aRuleForServices("b"), rule]);
    expect(backendsAt({ routes: [route] }, "x/x")).toBe("status 500");
    expect(verdictOf(route)?.dropped?.message).toMatch(new RegExp(`^Dropped Rule 2: .*${text}`));
    expect(verdictOf(aRoute("web", [rule]))?.refusal?.reason).toBe("UnsupportedValue");
  });

  test("a rule with an ExtensionRef filter or without backends responds with 500", () => {
    const filters = [{ type: "ExtensionRef", extensionRef: { kind: "Auth", name: "login" } }];
    for (const rule of [{ ...aRuleForServices("a"), filters }, {}])
      expect(backendsAt({ routes: [aRoute("web", [rule])] }, "x/")).toBe("status 500");
    expect(verdictOf(aRoute("web", [{ filters }]))?.unresolved?.message).toContain("Auth login");
  });
});

test.each([
  [{ from: "Same" }, false],
  [{ from: "All" }, true],
  [{ from: "Selector" }, false],
  [{ from: "Selector", selector: { matchLabels: { team: "red" } } }, false],
  [
    {
      from: "Selector",
      selector: { matchExpressions: [{ key: "team", operator: "In", values: ["blue"] }] },
    },
    true,
  ],
  [
    {
      from: "Selector",
      selector: { matchExpressions: [{ key: "team", operator: "DoesNotExist" }] },
    },
    false,
  ],
])(
  "a listener's allowed namespaces %j decide whether a route from another namespace is accepted (%s)",
  (namespaces, isTaken) => {
    const gateways = [aGateway([{ ...HTTP_LISTENER, allowedRoutes: { namespaces } }])];
    const { refusal } =
      verdictOf(aRoute("other/web", [aRuleForServices("other/a")]), { gateways }) ?? {};
    expect(refusal?.reason).toBe(isTaken ? undefined : "NotAllowedByListeners");
  },
);

test("a route's status gives the reason why a Gateway rejected the route", () => {
  const reasonOf = (spec: Partial<GatewayApiRoute["spec"]>, objects: ClusterObjects = {}) =>
    verdictOf(aRoute("web", [aRuleForServices("a")], spec), objects)?.refusal?.reason;
  const hostnames = ["a.example.com"];
  expect(reasonOf({ parentRefs: [{ name: "edge", port: 81 }] })).toBe("NoMatchingParent");
  expect(reasonOf({}, { gateways: [aGateway([HTTP_LISTENER], { addresses: [{}] })] })).toBe(
    "NoMatchingParent",
  );
  expect(
    reasonOf(
      { hostnames },
      { gateways: [aGateway([{ ...HTTP_LISTENER, hostname: "example.com" }])] },
    ),
  ).toBe("NoMatchingListenerHostname");
  const older = {
    ...aRoute("calls", [aRuleForServices("b")], { hostnames }),
    kind: "GRPCRoute" as const,
  };
  expect(reasonOf({ hostnames }, { routes: [older] })).toBe("HostnameConflict");
  expect(reasonOf({}, { routes: [older] })).toBeUndefined();
  const classes = [{ ...GATEWAY_CLASS, spec: { controllerName: "example.com/other" } }];
  expect(verdictOf(aRoute("web", [aRuleForServices("a")]), { classes })).toBeUndefined();
  expect(translateObjects({ classes }).documents.size).toBe(0);
});

test("when routes exceed the size limit of a Weir Route, the newest routes are rejected", () => {
  const hostnames = Array.from({ length: 16 }, (_, i) => `${i}.example.com`);
  const rules = hostnames.map((_, i) => at(`/${"x".repeat(300)}${i}`, aRuleForServices("a")));
  const routes = [2020, 2021, 2022].map((year) =>
    since(year, aRoute(`${year}.web`, rules, { hostnames })),
  );
  const { verdicts, documents } = translateObjects({ routes });
  expect(routes.map((one) => verdicts.get(one)?.[0]?.refusal?.reason)).toEqual([
    undefined,
    undefined,
    "UnsupportedValue",
  ]);
  expect(JSON.stringify(documents.get(EDGE)).length).toBeLessThan(256 * 1_024);
});

test("routes with the same name get distinct rule names", () => {
  const routes = [
    aRoute("web", [aRuleForServices("a")]),
    { ...aRoute("web", [aRuleForServices("b")]), kind: "GRPCRoute" as const },
  ];
  const names = translateObjects({ routes })
    .documents.get(EDGE)
    ?.rules?.map(({ name }) => name);
  expect(names).toEqual(["web-1", "web-1-2", "no-route"]);
});

describe("a route whose parent is a Service", () => {
  test("a route whose parent is a Service becomes that service's Weir Route", () => {
    const objects = {
      routes: [
        aRoute("web", [at("/new", aRuleForServices("b")), at("/old", aRuleForServices("a"))], OF_A),
      ],
    };
    const found = ["a/new", "a/old", "a/"].map((url) => backendsAt(objects, url, "shop/a"));
    expect(found).toEqual(["shop/b", "all", "status 404"]);
    expect([...translateObjects(objects).services].sort()).toEqual(["shop/a", "shop/b"]);
  });

  const parent = { group: "", kind: "Service", name: "a" };
  const services = [
    aService("many", { ports: [{ port: 80 }, { port: 81 }] }),
    aService("alias", { type: "ExternalName" }),
  ];
  test.each([
    [{ parentRefs: [{ ...parent, name: "none" }] }, [], "there is no Service"],
    [{ parentRefs: [{ ...parent, name: "alias" }] }, [], "ExternalName"],
    [{ parentRefs: [{ ...parent, namespace: "other" }] }, [], "in the namespace of the Service"],
    [{ parentRefs: [{ ...parent, port: 81 }] }, [], "no such TCP port"],
    [{ parentRefs: [{ ...parent, name: "many", port: 81 }] }, [], "all ports"],
    [{ ...OF_A, hostnames: ["a"] }, [], "leave hostnames out"],
    [OF_A, ["shop/a"], "another author"],
  ])(
    "a route is rejected by its Service parent (route spec %j, Weir Routes of other authors: %j)",
    (spec, foreign, text) => {
      const route = aRoute("web", [aRuleForServices("b")], spec);
      const { verdicts, documents } = translateObjects({ routes: [route], services, foreign });
      expect(verdicts.get(route)?.[0]?.refusal?.message).toContain(text);
      expect([...documents.keys()]).toEqual([EDGE]);
    },
  );
});
