/** The Routes of the benchmark's services. */

export interface ResourceDocument {
  readonly kind: string;
  readonly name: string;
  readonly spec: object;
}

/** Requests with this header go to the version `v2`. */
export const BETA = { "x-beta": "yes" };

/** The header that each rule sets, and that the backend sends back. */
export const RULE_HEADER = "x-rule";

const SPLIT = [
  { subset: { version: "v1" }, weight: 90 },
  { subset: { version: "v2" }, weight: 10 },
];

export function ruleName(edition: number, rule: number): string {
  return `edition-${edition}-rule-${rule}`;
}

export function rulePath(rule: number): string {
  return `/api/part-${rule}`;
}

/** A Route with a traffic split, a rule for testers and rules for paths. @param edition distinguishes its revisions */
export function routeOf(name: string, edition: number, pathRules = 4): ResourceDocument {
  const testers = { matches: [{ headers: BETA }], backends: [{ subset: { version: "v2" } }] };
  const rules = Array.from({ length: pathRules }, (_, rule) => ({
    matches: [{ path: { prefix: rulePath(rule) } }],
    requestHeaders: { set: { [RULE_HEADER]: ruleName(edition, rule) } },
    timeout: "30s",
  }));
  return { kind: "Route", name, spec: { backends: SPLIT, rules: [testers, ...rules] } };
}

/** A Route that leaves the version `v2` out, also from the lists of readers that follow no Route. */
export function firstVersionRouteOf(name: string): ResourceDocument {
  return { kind: "Route", name, spec: { backends: [{ subset: { version: "v1" } }] } };
}

export function publicHost(service: string): string {
  return `${service}.example.com`;
}

/** A gateway's Route, with a host for each service. */
export function edgeRouteOf(name: string, services: readonly string[]): ResourceDocument {
  const rules = services.map((service) => ({
    matches: [{ host: publicHost(service) }],
    backends: [{ service }],
  }));
  return { kind: "Route", name, spec: { rules } };
}
