import { expect, test } from "vitest";
import { serviceKey } from "../../shared/core/names.ts";
import { decideRoute } from "./decide.ts";
import type { RuleSpec } from "./route-spec.ts";
import { compileRules } from "./service-rules.ts";

const PARSERS = { regExp: (source: string) => new RegExp(source), durationMs: Number };
const compile = (name: string, rule: RuleSpec) =>
  compileRules(serviceKey("default", name), { rules: [rule] }, undefined, PARSERS);

test.each([
  ["a.test", "/admin", 1],
  ["a.test", "/ADMIN", 1],
  ["a.test", "/public", 0],
  ["admin.test", "/admin", 1],
])("after a rewrite to a guarded rule's host, %s%s gets %i filters", (host, path, count) => {
  const matches = [{ host: "admin.test", path: { prefix: "/admin" } }];
  const app = compile("app", { matches, networks: { allow: [] } });
  const facts = {
    caller: () => "",
    appliesFilters: () => true,
    random: () => 0,
    rulesOf: () => app,
    canServe: () => true,
    stickyKey: () => "",
  };
  const request = { method: "GET", host, header: () => "" };
  for (const subset of [undefined, { version: "v1" }]) {
    const edge = compile("edge", {
      rewrite: { host: "admin.test" },
      backends: [{ service: "app", subset }],
    });
    const { handling } = decideRoute(edge, request, { path, strippedPrefix: "" }, facts);
    expect(handling.filters ?? []).toHaveLength(count);
  }
});
