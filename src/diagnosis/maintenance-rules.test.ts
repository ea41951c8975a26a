import { expect, test } from "vitest";
import type { MeshFacts } from "./facts.ts";
import { returnCommand } from "./maintenance-rules.ts";

test.each([
  ["on-machine", "weir maintenance end 10.0.0.7"],
  ["alone", "weir maintenance end shop/orders alone"],
  ["drained", "weir undrain shop/orders drained"],
])("the advice for the draining instance %s is `%s`", (id, command) => {
  const alone = { machine: "", namespace: "shop", service: "orders", instanceId: "alone" };
  const maintenance = [
    { target: { machine: "10.0.0.7" }, instances: ["shop/orders/on-machine", "shop/web/drained"] },
    { target: alone, instances: ["shop/orders/alone"] },
  ];
  const facts = { target: { flags: "" }, maintenance } as unknown as MeshFacts;
  expect(returnCommand(facts, { namespace: "shop", name: "orders" }, id)).toBe(command);
});
