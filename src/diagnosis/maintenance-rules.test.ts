import { expect, test } from "vitest";
import type { MeshFacts } from "./facts.ts";
import { returnCommand } from "./maintenance-rules.ts";
import { SERVICE_RULES } from "./service-rules.ts";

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

test.each([
  ["shop/orders/a", "service-without-endpoints"],
  ["shop/web/a", "last-endpoint-draining"],
])("with %s in maintenance, the draining last instance of orders causes %s", (name, id) => {
  const instances = [{ instance: { id: "a" }, state: "draining", isDraining: true }];
  const facts = {
    target: { flags: "" },
    services: [{ namespace: "shop", name: "orders", instances }],
    maintenance: [{ target: { machine: "10.0.0.7" }, instances: [name] }],
  } as unknown as MeshFacts;
  const found = SERVICE_RULES.filter(
    (rule) => /endpoint/.test(rule.id) && rule.find(facts, 10)?.length,
  );
  expect(found.map((rule) => rule.id)).toEqual([id]);
});
