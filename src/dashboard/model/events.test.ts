import { expect, test } from "vitest";
import { isEventOf } from "./events.ts";

test.each([
  [{}, true],
  [{ service: "default/orders", instance: "orders-12" }, true],
  [{ service: "default/orders", instance: "orders-1" }, false],
  [{ service: "default/orders", instance: "1" }, false],
  [{ service: "default/order", instance: "orders-12" }, false],
  [{ service: "shop/orders", instance: "orders-12" }, false],
])("an event of the instance orders-12 belongs to %o: %s", (of, expected) => {
  const event = { namespace: "default", service: "orders", instance: "orders-12" };
  expect(isEventOf(event, of)).toBe(expected);
});
