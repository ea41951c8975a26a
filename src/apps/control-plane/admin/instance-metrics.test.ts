import { expect, test } from "vitest";
import {
  aControlPlane,
  aRegisterInput,
} from "../../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../../test/support/determinism/fake-clock.ts";
import { aLeaseKey } from "../../../../test/support/registry/builders.ts";
import { metricsText } from "../../../../test/support/telemetry/metrics-text.ts";
import { serverMetrics } from "./metrics.ts";

test("instance metrics count by service and state, and show 0 healthy for a service without instances", async () => {
  const plane = aControlPlane(new FakeClock());
  const samples = (name: string) =>
    metricsText(serverMetrics(plane, plane.admin.status()))
      .split("\n")
      .filter((line) => line.startsWith(`${name}{`))
      .map((line) => line.slice(name.length));
  plane.replica.register(aRegisterInput({ id: "a" }));
  plane.replica.register(aRegisterInput({ id: "b" }));
  plane.replica.register(aRegisterInput({ id: "c", service: "cart" }));
  expect(samples("weir_registry_instances")).toEqual(['{state="healthy"} 3']);
  for (const id of ["a", "b"]) await plane.replica.deregister(aLeaseKey(id));
  expect(samples("weir_registry_instances")).toEqual(['{state="healthy"} 1']);
  expect(samples("weir_service_instances")).toEqual([
    '{service="default/orders",state="healthy"} 0',
    '{service="default/cart",state="healthy"} 1',
  ]);
});
