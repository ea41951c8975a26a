import { expect, test } from "vitest";
import {
  aControlPlane,
  aRegisterInput,
  quietLog,
} from "../../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../../test/support/determinism/fake-clock.ts";
import { scratchFolder } from "../../../../test/support/harness/scratch-folder.ts";
import { waitUntil } from "../../../../test/support/harness/wait-until.ts";
import { ReplicaPair } from "../../../../test/support/replication/replica-pair.ts";
import { metricsText } from "../../../../test/support/telemetry/metrics-text.ts";
import {
  aTrafficReport,
  equalLatencies,
} from "../../../../test/support/telemetry/traffic-reports.ts";
import { ALARMS_FILE } from "../../../shared/files/formats.ts";
import { EMPTY_OUTBOUND } from "../../../telemetry/core/traffic-report.ts";
import type { ControlPlane } from "../start.ts";
import { StateFiles } from "../state-files.ts";
import { BroadcastTopic } from "../topic.ts";
import { alarmPages } from "./alarm-views.ts";
import { AlarmMonitor, type AlarmsOptions } from "./alarms.ts";
import { alarmsSchema, decodeAlarms } from "./shared-alarms.ts";
import { TrafficIncidentMonitor } from "./traffic-incidents.ts";

function monitor(plane: ControlPlane, more: Pick<AlarmsOptions, "clock"> & Partial<AlarmsOptions>) {
  const settings = { channels: [], rules: {}, resolveAfterMs: 60_000, groupWaitMs: 0 };
  const alarms = new AlarmMonitor({ plane, name: "weir", log: quietLog, ...settings, ...more });
  return { ...alarmPages(alarms), stop: alarms.start() };
}

function withOrders(plane: ControlPlane) {
  plane.replica.register(aRegisterInput({ leaseMs: 300_000 }));
  return plane;
}

function call(plane: ControlPlane, succeeded: number, failed: number) {
  plane.traffic.reported(aTrafficReport({ endpoints: [{ succeeded, failed }] }));
}

test("one failing burst fires an alarm that lasts until requests succeed", () => {
  const clock = new FakeClock();
  const plane = withOrders(aControlPlane(clock));
  const { page, metrics } = monitor(plane, { clock });
  call(plane, 70, 30);
  clock.advance(10_000);
  expect(page()).toMatchObject({ alarms: [], pending: [{ rule: "service-errors" }] });
  clock.advance(170_000);
  expect(page().alarms.map(({ what }) => what)).toEqual([
    "30 % of requests failed: 30 of 100 within 1s. This last happened 3m ago, and the service counts as recovered after 26 more good requests.",
  ]);
  expect(metricsText(metrics())).toMatch(
    /^weir_service_alarm_ratio\{rule="service-errors",service="default\/orders".*\} 0.3$/m,
  );
  call(plane, 26, 0);
  clock.advance(70_000);
  expect(page()).toMatchObject({ alarms: [], pending: [] });
});

test("the threshold in the alarms file applies to traffic", () => {
  const clock = new FakeClock();
  const plane = withOrders(aControlPlane(clock));
  const { page } = monitor(plane, { clock, rules: { "service-errors": { limit: 1 } } });
  call(plane, 980, 20);
  clock.advance(10_000);
  expect(page().pending).toMatchObject([{ evidence: { share: 0.02 } }]);
});

test("a restarted server still reports a failing service that has had no traffic since", async () => {
  const clock = new FakeClock();
  const memory = new StateFiles(scratchFolder(), quietLog).document("alarms", ALARMS_FILE);
  const former = withOrders(aControlPlane(clock));
  const { stop } = monitor(former, { clock, memory });
  call(former, 70, 30);
  clock.advance(10_000);
  stop();
  await waitUntil(() => expect(memory.load()).toBeDefined());
  const { report } = monitor(withOrders(aControlPlane(clock)), { clock, memory });
  expect(report().alarms[0]).toMatchObject({ rule: "service-errors", isPresent: true });
});

test("a new replica learns of a failing service from its peer, and both replicas see the recovery", async () => {
  const pair = new ReplicaPair();
  const start = (replicaId: string) => {
    const cluster = pair.join(replicaId);
    const plane = aControlPlane(pair.clock, { replicaId, cluster });
    return { plane, ...monitor(plane, { clock: pair.clock, peers: cluster }) };
  };
  const one = start("one");
  await pair.pass(5_000);
  call(withOrders(one.plane), 70, 30);
  await pair.pass(5_000);
  const two = start("two");
  const isFailing = () =>
    [one, two].map(({ page }) => page().pending.some(({ rule }) => rule === "service-errors"));
  await pair.pass(15_000);
  expect(isFailing()).toEqual([true, true]);
  call(two.plane, 26, 0);
  await pair.pass(15_000);
  expect(isFailing()).toEqual([false, false]);
});

test("a replica that restarts with a higher latency threshold does not continue a latency incident", () => {
  const clock = new FakeClock();
  const plane = withOrders(aControlPlane(clock));
  const former = new TrafficIncidentMonitor(plane, clock);
  former.start();
  const row = { operation: "", endpoint: "a", outcome: "success", cause: "", count: 9 } as const;
  plane.traffic.reported(aTrafficReport({ requests: [{ ...row, ...equalLatencies(9, 3_000) }] }));
  clock.advance(2_000);
  const adoptedCounts = [2_000, 9_000].map((limit) => {
    const restarted = new TrafficIncidentMonitor(plane, clock);
    restarted.reconfigure({ "service-slow": { limit } });
    restarted.adopt(former.poll());
    return restarted.poll().length;
  });
  expect(adoptedCounts).toEqual([1, 0]);
});

function callMisspeltName({ traffic }: ControlPlane, count: number) {
  const calls = { ...EMPTY_OUTBOUND, namespace: "default", service: "odrers", unavailable: count };
  traffic.store.unknown.record(calls, true, traffic.clock.nowMs());
}

test("the alarm for a rarely called unknown name fires throughout a restart, and ends when the calls stop", async () => {
  const clock = new FakeClock();
  const memory = new StateFiles(scratchFolder(), quietLog).document("alarms", ALARMS_FILE);
  const former = aControlPlane(clock);
  const { stop } = monitor(former, { clock, memory });
  for (let i = 0; i < 5; i++) {
    callMisspeltName(former, 1);
    clock.advance(180_000);
  }
  stop();
  const savedAlarms = () => decodeAlarms(memory.load() ?? new Uint8Array())?.firing;
  await waitUntil(() => expect(savedAlarms()).toHaveLength(1));
  const { page, metrics } = monitor(aControlPlane(clock), { clock, memory });
  for (const stepMs of [0, 5_000, 180_000]) {
    clock.advance(stepMs);
    expect(page().alarms).toMatchObject([{ subject: "odrers", isPresent: true }]);
    expect(metricsText(metrics())).toContain('weir_service_alarm_ratio{rule="service-unknown"');
  }
  clock.advance(300_000);
  expect(page().alarms).toEqual([]);
  await waitUntil(() => expect(savedAlarms()).toBeUndefined());
});

test("a replica learns of calls to an unknown name from its peer, and the exchange does not prolong them", async () => {
  const pair = new ReplicaPair();
  const replicas = ["one", "two"].map((replicaId) => {
    const cluster = pair.join(replicaId);
    const plane = aControlPlane(pair.clock, { replicaId, cluster });
    monitor(plane, { clock: pair.clock, peers: cluster });
    if (replicaId === "one") callMisspeltName(plane, 7);
    return plane.traffic.store.unknown;
  });
  const counts = () => replicas.map((one) => one.calls(pair.clock.nowMs())[0]?.recentCount);
  await pair.pass(15_000);
  expect(counts()).toEqual([7, 7]);
  await pair.pass(110_000);
  expect(counts()).toEqual([0, 0]);
});

test("a restarted server keeps the alarm of a rarely called service that has no instances", async () => {
  const clock = new FakeClock();
  const memory = new StateFiles(scratchFolder(), quietLog).document("alarms", ALARMS_FILE);
  const former = aControlPlane(clock);
  const { stop } = monitor(former, { clock, memory });
  for (let i = 0; i < 3; i++) {
    former.traffic.reported(aTrafficReport({ unavailable: 1, hadInstances: true }));
    clock.advance(110_000);
  }
  stop();
  await waitUntil(() =>
    expect(decodeAlarms(memory.load() ?? new Uint8Array())?.emptyServices).toMatchObject([
      { count: 3 },
    ]),
  );
  const { page } = monitor(aControlPlane(clock), { clock, memory });
  clock.advance(150_000);
  expect(page().alarms).toMatchObject([{ rule: "service-without-endpoints", isPresent: true }]);
  clock.advance(150_000);
  expect(page().alarms).toEqual([]);
});

test.each([
  ["a silent peer", false, 1],
  ["a peer that has seen the recovery", true, 0],
])("beside %s (%j), a restarted replica continues %i saved incidents", async (_, speaks, count) => {
  const pair = new ReplicaPair();
  const { clock } = pair;
  const memory = new StateFiles(scratchFolder(), quietLog).document("alarms", ALARMS_FILE);
  const former = withOrders(aControlPlane(clock));
  const { stop } = monitor(former, { clock, memory });
  call(former, 70, 30);
  clock.advance(10_000);
  stop();
  await waitUntil(() => expect(memory.load()).toBeDefined());
  const { page } = monitor(withOrders(aControlPlane(clock)), {
    clock,
    memory,
    peers: pair.join("one"),
  });
  const options = { clock, log: quietLog, replicaId: "two", peers: pair.join("two") };
  const lists = { problems: [], missing: [], present: [], alarms: [] };
  await pair.pass(2_000);
  const topic = new BroadcastTopic("alarms", alarmsSchema, options);
  if (speaks) topic.publish({ replica: "two", ...lists, incidents: [] });
  await pair.pass(10_000);
  expect(page().pending.filter(({ rule }) => rule === "service-errors")).toHaveLength(count);
});

test("each replica finds a failing path although the other replica has half of the evidence", async () => {
  const pair = new ReplicaPair();
  const [one, two] = ["one", "two"].map((replicaId) => {
    const cluster = pair.join(replicaId);
    const plane = aControlPlane(pair.clock, { replicaId, cluster });
    return { plane, ...monitor(plane, { clock: pair.clock, peers: cluster }) };
  });
  if (one === undefined || two === undefined) throw new Error("two replicas");
  await pair.pass(5_000);
  const address = { kind: "ip", value: "10.0.0.1" } as const;
  one.plane.replica.register(aRegisterInput({ address, leaseMs: 300_000 }));
  const lost = { outcome: "no_response", cause: "no connection", count: 10 } as const;
  const requests = [{ ...lost, operation: "", endpoint: "a", latency: [], latencySumMs: 0 }];
  const blocked = aTrafficReport({ endpoints: [{ failed: 10 }], requests });
  for (let second = 0; second < 20; second++) {
    one.plane.traffic.reported(blocked, "10.0.0.2:40000");
    two.plane.traffic.reported(
      aTrafficReport({ endpoints: [{ succeeded: 10 }] }),
      "10.0.0.3:40000",
    );
    await pair.pass(1_000);
  }
  for (const { diagnose } of [one, two])
    expect((await diagnose()).findings[0]?.subject).toBe("network between 10.0.0.1 and 10.0.0.2");

  const packets = [{ from: "10.0.0.2", address: "10.0.0.1", sent: 10, lost: 3 }];
  for (let second = 0; second < 15; second++) {
    one.plane.traffic.reported(aTrafficReport({ packets }), "127.0.0.1:40000");
    await pair.pass(1_000);
  }
  expect((await two.diagnose()).findings[0]?.what).toContain("10.0.0.2 are lost (30 %");
});
