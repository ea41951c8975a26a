import { expect, test } from "vitest";
import { FakeClock } from "../../test/support/determinism/fake-clock.ts";
import { aFailoverAgent, meshEndpoints } from "../../test/support/proxy/failover-agent.ts";
import type { ServiceKey } from "../shared/core/names.ts";
import { ForeignRequests } from "./foreign-requests.ts";

test("a draining last instance serves other regions until a failover target can replace it", () => {
  const { plane, publish } = aFailoverAgent();
  const clock = new FakeClock();
  const requests = new ForeignRequests(plane.table, { clock, isOwn: () => true, report() {} });
  const admission = requests.open("default/orders" as ServiceKey, "eu0") ?? expect.unreachable();
  const setTarget = (state: "healthy" | "draining", revision: number) =>
    publish("orders--us", meshEndpoints("us", 1, { state, revision }), {
      Import: { region: "us", service: "default/orders", callers: ["*"] },
    });
  publish("orders", meshEndpoints("eu", 1, { state: "draining" }), {
    Export: { regions: [{ name: "us", callers: ["*"] }] },
    Failover: { targets: [{ service: "default/orders--us" }] },
  });
  setTarget("draining", 1);
  clock.advance(60_000);
  expect(admission.admit()).toBe(true);
  admission.ended();
  clock.advance(60_000);
  // The drain may have been reported as SAFE while the target was usable.
  setTarget("healthy", 2);
  setTarget("draining", 3);
  expect(admission.admit()).toBe(false);
});

test("a last instance in maintenance refuses other regions once they have had notice", () => {
  const { plane, publish } = aFailoverAgent();
  const clock = new FakeClock();
  const requests = new ForeignRequests(plane.table, { clock, isOwn: () => true, report() {} });
  const admission = requests.open("default/orders" as ServiceKey, "eu0") ?? expect.unreachable();
  const draining = meshEndpoints("eu", 1, { state: "draining" });
  publish(
    "orders",
    draining.map((one) => ({ ...one, isInMaintenance: true })),
    { Export: { regions: [{ name: "us", callers: ["*"] }] } },
  );
  clock.advance(60_000);
  expect(admission.admit()).toBe(false);
});
