import { describe, expect, test } from "vitest";
import { newFastRandom } from "../../shared/core/fast-random.ts";
import { type ServiceKey, serviceKey } from "../../shared/core/names.ts";
import { decideRoute } from "./decide.ts";
import { isInSubset, type LabelSubset } from "./label-subset.ts";
import type { BackendSpec, RolloutTraffic, RouteSpec } from "./route-spec.ts";
import { compileRules } from "./service-rules.ts";

const v = (version: string, weight = 1): BackendSpec => ({ subset: { version }, weight });
const spare = (service: string): BackendSpec => ({ service, fallback: true });
const rule = (...backends: BackendSpec[]): RouteSpec => ({ rules: [{ backends }] });
const to = { version: "v2" };
const REQUEST = { method: "GET", host: "", header: () => "" };

interface Setting {
  readonly rollout?: RolloutTraffic;
  readonly others?: Readonly<Record<string, RouteSpec>>;
  readonly isTcp?: boolean;
}

/**
 * Returns the instances that 200 requests to `orders` can reach.
 * @param instances words of the form `[SERVICE/]VERSION[+TENANT][:STATE]`
 */
function reached(
  route: RouteSpec,
  instances: string,
  { rollout, others, isTcp }: Setting = {},
): string {
  const all = instances.split(" ").map((word) => {
    const [name = "", state = "up"] = word.split(":");
    const [labels = "", service = "orders"] = name.split("/").reverse();
    const [version = "", tenant = ""] = labels.split("+");
    return {
      name,
      state,
      key: serviceKey("default", service),
      labels: new Map(Object.entries({ version, tenant })),
    };
  });
  const members = (service: ServiceKey, subset: LabelSubset | undefined) =>
    all.filter(({ key, labels }) => key === service && isInSubset(labels, subset));
  const has =
    (...states: string[]) =>
    ({ service, subset }: { service: ServiceKey; subset: LabelSubset | undefined }) =>
      members(service, subset).some(({ state }) => states.includes(state));
  const compile = (name: string, spec: RouteSpec, traffic?: RolloutTraffic) =>
    compileRules(serviceKey("default", name), spec, traffic, {} as never);
  const rules = compile("orders", route, rollout);
  const theirs = Object.entries(others ?? {}).map(([name, spec]) => compile(name, spec));
  const random = newFastRandom(1);
  const names = Array.from({ length: 200 }, () => {
    const { backend, port } = decideRoute(
      rules,
      REQUEST,
      isTcp ? undefined : { path: "/", strippedPrefix: "" },
      {
        random,
        caller: () => "",
        stickyKey: () => "",
        rulesOf: (key) => [rules, ...theirs].find(({ service }) => service === key),
        canServe: has("up", "avoided"),
        hasInstances: has("up", "avoided", "ejected"),
        isLoading: has("loading"),
        isAvoided: has("avoided"),
        canFailOver: (service, subset) => has("foreign")({ service, subset }),
      },
    );
    return members(backend.service, backend.subset).map(({ name }) =>
      port ? `${name}@${port}` : name,
    );
  });
  return [...new Set(names.flat())].sort().join(" ");
}

type Case = [
  title: string,
  route: RouteSpec,
  instances: string,
  expected: string,
  setting?: Setting,
];

function check(cases: readonly Case[]): void {
  for (const [title, route, instances, expected, setting] of cases)
    test(title, () => expect(reached(route, instances, setting)).toBe(expected));
}

describe("an ejection", () =>
  check([
    ["moves a share to a weighted backend", rule(v("v1", 9), v("v2")), "v1:ejected v2", "v2"],
    ["does not open the last resort", { backends: [v("v1")] }, "v1:ejected v2", "v1"],
    [
      "does not open the top level",
      { ...rule(v("v1")), backends: [v("v2")] },
      "v1:ejected v2",
      "v1",
    ],
    ["does not open a rollout at 0 %", {}, "v1:ejected v2", "v1", { rollout: { to, percent: 0 } }],
    [
      "does not open a retired version",
      {},
      "v1:ejected v2",
      "v1",
      { rollout: { to, retired: [to] } },
    ],
    ["yields to another region", rule(v("v1"), v("v2")), "v1:ejected v2:foreign", "v2"],
  ]));

describe("a rule whose backend is down", () => {
  const dark = [v("v1"), v("v2", 0)];
  const promoted = { rollout: { to, retired: [{ version: "v1" }] } };
  const acme = rule({ subset: { tenant: "acme" } });
  check([
    ["reaches no instance that it does not select", rule(v("v1")), "v2 v3", ""],
    ["reaches none from the top level either", { backends: [v("v1")] }, "v2", ""],
    ["does not use the top-level backends", { ...rule(v("v1")), backends: [v("v2")] }, "v2", ""],
    ["omits a weight of 0", rule(...dark), "v2 v3", ""],
    ["omits a mirror", { rules: [{ backends: [v("v1")], mirror: { subset: to } }] }, "v2", ""],
    ["moves the share to its other backends", rule(v("v1", 99), v("v2")), "v2 v3", "v2"],
    ["uses a declared fallback", rule(v("v1"), { subset: to, fallback: true }), "v2 v3", "v2"],
    ["can declare the whole service as a fallback", rule(v("v1"), spare("orders")), "v3", "v3"],
    ["uses a draining instance that it selects", rule(v("v2")), "v2:draining v3", "v2"],
    ["returns to a rollout's old version", {}, "v1", "v1", { rollout: { to, percent: 100 } }],
    ["returns to a retired version", {}, "v1", "v1", promoted],
    ["returns only within its subset", acme, "v1+acme v1+globex v2+globex", "v1+acme", promoted],
    ["keeps the port", rule({ port: "admin" }), "v1", "v1@admin", promoted],
    [
      "uses a new version that replaced the old one",
      {},
      "v2",
      "v2",
      { rollout: { to, percent: 0 } },
    ],
  ]);
});

describe("weak evidence", () =>
  check([
    ["moves a share to an equal backend", rule(v("v1"), v("v2")), "v1:avoided v2", "v2"],
    ["moves nothing to a smaller backend", rule(v("v1", 2), v("v2")), "v1:avoided v2", "v1 v2"],
    ["moves nothing to a fallback", rule({}, spare("a")), "v1:avoided a/v1", "v1"],
    [
      "respects whenEmpty: fail",
      { ...rule(v("v1"), v("v2")), whenEmpty: "fail" },
      "v1:avoided v2",
      "v1 v2",
    ],
    [
      "moves a new version's share back",
      {},
      "v1 v2:avoided",
      "v1",
      { rollout: { to, percent: 90 } },
    ],
    ["moves nothing back at 100 %", {}, "v1 v2:avoided", "v2", { rollout: { to, percent: 100 } }],
  ]));

describe("a fallback", () => {
  const two = rule({}, spare("a"), spare("b"));
  const top = (name: string): RouteSpec => ({ backends: [{}, spare(name)] });
  const edge = rule({ service: "a" }, spare("b"));
  check([
    ["gets nothing while a backend serves", rule(spare("a"), v("v1"), v("v2")), "v2 a/v1", "v2"],
    ["is chosen in order", two, "v1:ejected a/v1 b/v1", "a/v1"],
    ["is skipped if it cannot serve", two, "a/v1:ejected b/v1", "b/v1"],
    ["is not preferred if all are ejected", two, "v1:ejected a/v1:ejected", "v1"],
    [
      "takes a share that would fail",
      { ...rule(v("v1"), v("v2"), spare("a")), whenEmpty: "fail" },
      "v2 a/v1",
      "a/v1 v2",
    ],
    [
      "is inherited with the top-level backends",
      { ...top("a"), ...rule({ port: "web" }) },
      "v1:ejected a/v1",
      "a/v1",
    ],
    ["is not inherited by a subset", { ...top("a"), ...rule(v("v1")) }, "v1:ejected a/v1", "v1"],
    [
      "applies no rules to TCP",
      top("a"),
      "a/v1 a/v2",
      "a/v1",
      { isTcp: true, others: { a: { ...rule(v("v2")), backends: [v("v1")] } } },
    ],
    [
      "gets nothing from a virtual service",
      edge,
      "b/v1 c/v1",
      "c/v1",
      { others: { a: rule({ service: "c" }) } },
    ],
    [
      "replaces a service with only excluded versions",
      edge,
      "a/v2 b/v1",
      "b/v1",
      { others: { a: rule(v("v1"), v("v2", 0)) } },
    ],
    ["gets nothing while a backend is loading", edge, "a/v1:loading b/v1", "a/v1"],
    ["is awaited if nothing else can serve", top("a"), "a/v1:loading", "a/v1"],
    ["does not loop", top("a"), "b/v1", "", { others: { a: top("orders") } }],
    [
      "does not add a third hop",
      rule({ service: "a" }),
      "c/v1",
      "",
      { others: { a: rule({ service: "b" }), b: top("c") } },
    ],
  ]);
});
