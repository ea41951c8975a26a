import { expect, test } from "vitest";
import { mayBeReplaced, servicesBetween } from "./deploy-group.ts";

test("a container may be replaced if it or a dependency has a replacement, or if a dependency is unknown", () => {
  const dependencies = {
    web: ["api"],
    api: ["orders"],
    orders: [],
    cart: ["db"],
    db: [],
    mail: ["unknown"],
  };
  const running = Object.entries(dependencies).map(
    ([composeService, dependsOn]) => ({ composeService, dependsOn, state: "running" }) as const,
  );
  const project = [
    ...running,
    { composeService: "orders", dependsOn: [], state: "created" } as const,
  ];
  const found = running.filter((one) => mayBeReplaced(one, project));
  expect(found.map((one) => one.composeService)).toEqual(["web", "api", "orders", "mail"]);
});

test("a group has only the services on the call paths, and a service calls itself only through a cycle", () => {
  const calls = new Map(
    Object.entries({ edge: ["web"], web: ["api", "cart"], api: ["orders"], orders: ["db"] }),
  );
  expect(servicesBetween(["web"], "orders", calls)).toEqual(["web", "api", "orders"]);
  expect(servicesBetween(["orders", "cart"], "orders", calls)).toEqual([]);
  calls.set("orders", ["api"]);
  expect(servicesBetween(["orders"], "orders", calls)).toEqual(["orders", "api"]);
});
