import { expect, test } from "vitest";
import { clusterName, parseResourceName } from "./xds-resource-name.ts";

test.each([
  ["orders", "default/orders"],
  ["shop/orders", "shop/orders"],
  ["orders:50051", "default/orders"],
  ["orders:admin", "default/orders:admin"],
  ["shop/orders:admin", "shop/orders:admin"],
  ["orders.weir", "default/orders"],
  ["orders.shop.weir:443", "shop/orders"],
])("the xDS resource name %s resolves to the cluster %s", (name, cluster) => {
  for (const text of [name, cluster]) {
    const parsed = parseResourceName(text);
    expect(typeof parsed === "string" ? parsed : clusterName(parsed)).toBe(cluster);
  }
});

test.each([
  "",
  "Orders",
  "a/b/c",
  "orders.example.com",
  "orders:",
  "orders:Admin",
  "/orders",
  "x".repeat(64),
])('the resource name "%s" is rejected with a message that shows the valid forms', (name) => {
  expect(parseResourceName(name)).toContain("names no service: it is SERVICE");
});
