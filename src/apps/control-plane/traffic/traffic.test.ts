import { expect, test } from "vitest";
import { ReplicaPair } from "../../../../test/support/replica-pair.ts";
import { aReport } from "../../../../test/support/traffic-reports.ts";
import { serviceKey } from "../../../core/model/names.ts";
import type { ControlPlane } from "../start.ts";

const ORDERS = serviceKey("default", "orders");

const REPORT = aReport({
  namespace: "default",
  service: "orders",
  source: "default/web",
  endpoints: [
    {
      id: "a",
      succeeded: 9,
      failed: 1,
      cancelled: 0,
      latency: [0, 0, 10],
      latencySumMs: 4,
      inFlight: 0,
      ejectedBy: 0,
    },
  ],
  retries: 0,
  unavailable: 0,
});

test("replicas tell each other what their agents saw, once", async () => {
  const pair = new ReplicaPair();
  const planes = [pair.start("one"), pair.start("two")];
  await pair.pass(3_000);
  for (const { traffic } of planes) traffic.reported(REPORT);
  await pair.pass(9_000);
  const countedBy = ({ traffic }: ControlPlane): number => {
    const points = traffic.of(ORDERS)?.fine.points(pair.clock.nowMs()) ?? [];
    return points.reduce((sum, { perSecond }) => sum + perSecond, 0);
  };
  expect(planes.map(countedBy)).toEqual([20, 20]);
  for (const { traffic } of planes) {
    const [row] = traffic.of(ORDERS)?.endpoints(pair.clock.nowMs()) ?? [];
    expect(row).toMatchObject({ id: "a", traffic: { failedShare: 0.1 } });
  }
});
