import { expect, test } from "vitest";
import { compileRules } from "../../../../routing/core/service-rules.ts";
import { serviceKey } from "../../../../shared/core/names.ts";
import { weightedClustersOf } from "./client-routes.ts";

test("the share of another service's subset fails, instead of reaching all of its instances", () => {
  const key = serviceKey("default", "edge");
  const backends = [{ service: "orders", subset: { tenant: "a" } }, { service: "cart" }];
  const readers = { durationMs: Number, regExp: (source: string) => new RegExp(source) };
  const { fallback } = compileRules(key, { backends }, undefined, readers as never);
  expect(weightedClustersOf(fallback, { key, port: undefined }).map(({ name }) => name)).toEqual([
    "xDS cannot select a subset of the service default/orders",
    "default/cart",
  ]);
});
