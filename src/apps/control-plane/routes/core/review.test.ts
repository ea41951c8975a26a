import { expect, test } from "vitest";
import type { ServiceRules } from "../../../../routing/core/service-rules.ts";
import { readRules } from "../../../../routing/schema/route-documents.ts";
import { SPEC_VALUE_PARSERS } from "../../../../routing/schema/route-schema.ts";
import type { Endpoint } from "../../../../shared/core/endpoint.ts";
import { serviceKey } from "../../../../shared/core/names.ts";
import {
  meshHostWarnings,
  placeholderWarnings,
  scopeSyntaxWarnings,
  shadowedPageWarnings,
  unservedHostWarnings,
} from "./gateway-review.ts";
import {
  emptyBackendWarnings,
  failingBackendWarnings,
  missingPortWarnings,
  regexSyntaxWarnings,
  timeoutWarnings,
  unknownBackendWarnings,
} from "./review.ts";

function rulesOf(service: string, spec: object): ServiceRules {
  const documents = [{ kind: "Route", spec: JSON.stringify(spec) }];
  return readRules(serviceKey("default", service), documents) as ServiceRules;
}

test.each([
  [
    "10s",
    [
      "the timeout of rule short does not hold where the Route of default/orders sets a longer one (in own)",
    ],
  ],
  ["100ms", []],
])(
  "a backend's own timeout of %s causes a warning only if it exceeds the rule's timeout",
  (timeout, warnings) => {
    const edge = rulesOf("edge", {
      rules: [{ name: "short", timeout: "500ms", backends: [{ service: "orders" }] }],
    });
    const orders = rulesOf("orders", { rules: [{ name: "own", timeout }] });
    expect(timeoutWarnings(edge, () => orders)).toEqual(warnings);
  },
);

test("a backend port that no instance has causes a warning", () => {
  const endpoint = {
    ports: [{ name: "main", port: 80, protocol: "http1" }],
  } as unknown as Endpoint;
  const warnings = (port = "") =>
    missingPortWarnings(
      rulesOf("edge", { rules: [{ backends: [{ service: "web", port }] }] }),
      () => [endpoint],
    );
  expect(warnings("nope")).toEqual([expect.stringContaining("has the port nope")]);
  expect(warnings("main")).toEqual([]);
});

test.each([
  ["v3", "fail", 1],
  ["v1", "fail", 0],
  ["v3", undefined, 1],
])(
  "a Route review warns about an empty backend that fails its requests (version %s, whenEmpty %s, warnings: %i)",
  (version, whenEmpty, count) => {
    const metadata = new Map([["version", "v1"]]);
    const endpoint = { state: "healthy", weight: 100, metadata, ports: [] } as unknown as Endpoint;
    const rules = rulesOf("web", { backends: [{ subset: { version } }], whenEmpty });
    expect(failingBackendWarnings(rules, () => [endpoint])).toHaveLength(count);
  },
);

test("a rule whose only backend service does not exist causes a warning", () => {
  const rules = rulesOf("edge", { rules: [{ name: "shop", backends: [{ service: "ordrs" }] }] });
  expect(unknownBackendWarnings(rules, () => true)).toEqual([]);
  expect(unknownBackendWarnings(rules, () => false)).toEqual([
    "rule shop sends its requests to default/ordrs, which does not exist",
  ]);
});

test("a Route review warns about a rewrite that uses a missing capture group, and about a POSIX character class", () => {
  const matches = [{ path: { regex: "/([[:digit:]]+)" } }];
  const rules = rulesOf("edge", { rules: [{ matches, rewrite: { path: "/$1/$2" } }] });
  expect(regexSyntaxWarnings(rules)).toEqual([
    expect.stringContaining("the rewrite of rule rule-1 sends $2 as text"),
    expect.stringContaining("[:digit:] is no syntax"),
  ]);
});

test.each([
  [[{ service: "a" }], "its requests fail with 503"],
  [[{ service: "a" }, { service: "b" }], "goes to the rule's other backends"],
  [[{ subset: { version: "v1" } }], "its requests fail with 503"],
])(
  "a Route review explains what happens when the backends %j have no instances: %s",
  (backends, effect) => {
    expect(emptyBackendWarnings(rulesOf("edge", { rules: [{ backends }] }), () => [])[0]).toContain(
      effect,
    );
  },
);

test.each([
  ["admn.test", 1],
  ["admin.test", 0],
  ["*.test", 0],
  [undefined, 0],
])(
  "a Route review warns about a guard whose host no rule serves (host %s, warnings: %i)",
  (host, count) => {
    const rules = rulesOf("edge", {
      guards: [{ matches: [{ host, path: { prefix: "/a" } }], networks: { allow: [] } }],
      rules: [{ matches: [{ host: "admin.test" }] }],
    });
    expect(unservedHostWarnings(rules, () => [])).toHaveLength(count);
    expect(unservedHostWarnings(rules, () => [{} as Endpoint])).toEqual([]);
  },
);

test("a Route review warns about a required JWT scope that contains a space", () => {
  const issuer = { issuer: "a", audiences: ["api"], jwksUri: "https://a.test/keys" };
  const otherIssuers = [
    { ...issuer, issuer: "b", requiredClaims: { scp: { anyOf: ["a", "b c"] } } },
  ];
  const jwt = { ...issuer, otherIssuers, requiredClaims: { scope: "read write", name: "A B" } };
  expect(scopeSyntaxWarnings(rulesOf("edge", { guards: [{ jwt }] }))).toEqual([
    expect.stringContaining('allOf: ["read","write"]'),
    expect.stringContaining('scp "b c"'),
  ]);
});

test.each([
  [[{}, { statuses: [503] }], 1],
  [[{ statuses: [503] }, {}], 0],
  [[{ statuses: [502] }, { statuses: [503] }, { statuses: [502, 503] }], 1],
  [[{ matches: [{ host: "*.test" }] }, { matches: [{ host: "a.test" }] }], 1],
  [[{ matches: [{ path: { prefix: "/api" } }] }, {}], 0],
])(
  "a Route review finds error pages hidden by earlier pages (pages %j, hidden: %i)",
  (pages, count) => {
    const errorPages = pages.map((page) => ({ ...page, body: "x" }));
    expect(shadowedPageWarnings(rulesOf("edge", { errorPages }), SPEC_VALUE_PARSERS)).toHaveLength(
      count,
    );
  },
);

test("unknown placeholders in error pages cause a warning", () => {
  const errorPages = [
    { body: '{"a":{{status}}} {{reason}}' },
    { body: "{{ status }} {{requestId}}" },
  ];
  expect(placeholderWarnings(rulesOf("edge", { errorPages }))).toEqual([
    expect.stringContaining("page 2 sends {{ status }}, {{requestId}} as text"),
  ]);
});

test.each([
  ["orders.weir", 1],
  ["orders.default.weir", 1],
  ["admin.test", 0],
  [undefined, 0],
])(
  "a Route review warns about a guard that depends on a mesh name (host %s, warnings: %i)",
  (host, count) => {
    const guards = [{ matches: [{ host, path: { prefix: "/a" } }], networks: { allow: [] } }];
    expect(meshHostWarnings(rulesOf("orders", { guards }))).toHaveLength(count);
  },
);
