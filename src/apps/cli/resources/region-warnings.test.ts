import { expect, test } from "vitest";
import type { ControlPlaneApi } from "../../../api/control-plane-api.ts";
import type { Resource } from "../../../gen/weir/v1/resource.ts";
import { regionWarnings } from "./region-warnings.ts";

const aResource = (kind: string, name: string, spec: object) =>
  ({ name: { kind, namespace: "default", name }, spec: JSON.stringify(spec) }) as Resource;

const us = aResource("Region", "us", { addresses: ["us:7400"], failover: ["orders"] });
const api = {
  resources: { listResources: async () => ({ resources: [us] }) },
  registry: {
    listInstances: async ({ service = "" }) => ({ instances: service === "own--us" ? [{}] : [] }),
  },
} as unknown as ControlPlaneApi;

test.each([
  ["Policy", "orders", { minInstances: 2 }, /^$/],
  ["Policy", "cart", { minInstances: 2 }, /minInstances has no effect/],
  ["Policy", "orders--us", { balancing: "random" }, /^$/],
  ["Policy", "orders--us", { slowStart: "1s", rollout: {} }, /ignores slowStart, rollout/],
  ["Weights", "orders--us", { instances: { a: 1 } }, /ignores instances/],
  ["Weights", "own--us", { instances: { a: 1 } }, /^$/],
])("the warnings about %s %s with %j match %s", async (kind, name, spec, expected) => {
  expect(String(await regionWarnings(api, [aResource(kind, name, spec)]))).toMatch(expected);
});
