import { expect, test } from "vitest";
import { aRegisterInput, TestAgent } from "../../../../test/support/control-plane/control-plane.ts";
import { ReplicaPair } from "../../../../test/support/replication/replica-pair.ts";
import { metricsText } from "../../../../test/support/telemetry/metrics-text.ts";
import { aTrafficReport } from "../../../../test/support/telemetry/traffic-reports.ts";
import { serviceKey } from "../../../shared/core/names.ts";
import { EMPTY_INBOUND } from "../../../telemetry/core/traffic-report.ts";
import { serverMetrics } from "../admin/metrics.ts";
import { AlarmFactsCollector } from "../alarms/alarm-facts.ts";
import type { ControlPlane } from "../start.ts";

const ORDERS = serviceKey("default", "orders");

const REPORT = aTrafficReport({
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

test("replicas share their agents' traffic reports, and count each report once", async () => {
  const pair = new ReplicaPair();
  const planes = [pair.start("one"), pair.start("two")];
  await pair.pass(3_000);
  for (const { traffic } of planes) traffic.reported(REPORT);
  await pair.pass(9_000);
  const countedBy = ({ traffic }: ControlPlane): number => {
    const points = traffic.of(ORDERS)?.fine.points(pair.clock.nowMs()) ?? [];
    return points.reduce((sum, { perSecond = 0 }) => sum + perSecond, 0);
  };
  expect(planes.map(countedBy)).toEqual([20, 20]);
  for (const { traffic } of planes) {
    const [row] = traffic.of(ORDERS)?.endpoints(pair.clock.nowMs()) ?? [];
    expect(row).toMatchObject({ id: "a", traffic: { failedShare: 0.1 } });
  }
});

/** Reports one second of calls to each instance of `svc-0000` and its successors. */
function reportFleet({ traffic }: ControlPlane, services: number, instances: number): void {
  const endpoints = Array.from({ length: instances }, (_, i) => ({ id: `i${i}`, succeeded: 2 }));
  for (let n = 0; n < services; n++)
    traffic.reported(aTrafficReport({ service: `svc-${String(n).padStart(4, "0")}`, endpoints }));
}

test("in a fleet with too many busy instances, services keep exact totals, and followed ones their instances", async () => {
  const pair = new ReplicaPair();
  const [one, two] = [pair.start("one"), pair.start("two")];
  const [first, followed] = [serviceKey("default", "svc-0000"), serviceKey("default", "svc-0119")];
  one.traffic.listen({ needsInstancesOf: (key) => key === followed, reported() {} });
  await pair.pass(3_000);
  const instancesOf = (key: typeof first) => two.traffic.of(key)?.endpoints(pair.clock.nowMs());
  for (let second = 0; second < 2; second++) {
    reportFleet(one, 120, 100);
    reportFleet(two, 1, 100);
    await pair.pass(1_000);
  }
  await pair.pass(2_000);
  const points = two.traffic.of(first)?.fine.points(pair.clock.nowMs()) ?? [];
  expect(points.reduce((sum, { perSecond = 0 }) => sum + perSecond, 0)).toBe(800);
  // The second replica's own rows would show only half of the calls.
  expect(instancesOf(first)).toEqual([]);
  expect(instancesOf(followed)).toHaveLength(100);
  expect(metricsText(serverMetrics(one, one.admin.status()))).toContain(
    '{kind="traffic_row"} 238\n',
  );

  await pair.pass(60_000);
  reportFleet(one, 1, 100);
  await pair.pass(2_000);
  expect(instancesOf(first)).toHaveLength(100);
});

test("in a fleet with too many busy services, the last ones lose their totals, but not their callers", async () => {
  const pair = new ReplicaPair();
  const [one, two] = [pair.start("one"), pair.start("two")];
  await pair.pass(3_000);
  reportFleet(one, 7_000, 1);
  const caller = {
    id: "spiffe://mesh/ns/default/sa/web",
    address: "",
    allowed: 1,
    refused: 0,
    audited: 0,
  };
  one.traffic.reported({ ...EMPTY_INBOUND, namespace: "default", service: "z", callers: [caller] });
  await pair.pass(2_000);
  const names = two.traffic.store.services().map(([key]) => key);
  expect([names.length, names.at(-1)]).toEqual([6_666, "default/svc-6665"]);
  expect(two.traffic.store.callers.callersOf(serviceKey("default", "z"))).toMatchObject([caller]);
});

test("calls to unknown services are reported in the alarms of every replica", async () => {
  const pair = new ReplicaPair();
  const [one, two] = [pair.start("one"), pair.start("two")];
  await pair.pass(3_000);
  const names = ["orders", ...Array.from({ length: 99 }, (_, i) => `guess-${i}`)];
  const reports = names.map((service) =>
    aTrafficReport({ service, source: "default/web", unavailable: 5 }),
  );
  new TestAgent(one, "web", false).watch().session.reportTraffic(reports);
  await pair.pass(2_000);
  const unknown = () => new AlarmFactsCollector(two).facts([], []).unknownServices ?? [];
  expect(unknown()).toHaveLength(21);
  expect(unknown()[0]).toEqual({ name: "orders", count: 5, source: "default/web" });
  expect(unknown()[20]).toMatchObject({ name: "(other)", count: 400 });
  const stores = [one.traffic.store, two.traffic.store];
  expect(stores.map((store) => store.unknown.calls(0)[0]?.total)).toEqual([5, 0]);
  expect(stores.flatMap((store) => store.services())).toEqual([]);

  two.replica.register(aRegisterInput());
  await pair.pass(1_000);
  expect(unknown()[0]?.name).toBe("guess-0");
});

test("a replica counts the reports that it rejects, and the rows beyond its limits", async () => {
  const pair = new ReplicaPair();
  const plane = pair.start("one");
  const unusable = [REPORT, aTrafficReport({ isServed: true })];
  new TestAgent(plane, "web", false).watch().session.reportTraffic(unusable);
  for (let i = 0; i < 1_003; i++)
    plane.traffic.reported(aTrafficReport({ source: `default/web-${i}` }));
  plane.traffic.reported(aTrafficReport({ isServed: true, endpoints: [{ id: "a".repeat(600) }] }));
  await pair.pass(1_000);
  const metrics = metricsText(serverMetrics(plane, plane.admin.status()));
  expect(metrics).toContain('weir_reports_dropped_total{kind="traffic_report"} 2\n');
  expect(metrics).toContain('weir_reports_dropped_total{kind="traffic_row"} 4\n');
});
