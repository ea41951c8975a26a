import { expect, onTestFinished, test } from "vitest";
import { aControlPlane, anInput } from "../../../../test/support/control-plane.ts";
import { FakeClock } from "../../../../test/support/fake-clock.ts";
import type { RegistrationId, ServiceKey } from "../../../core/model/names.ts";
import { LatencyHistogram } from "../../../core/telemetry/latency-histogram.ts";
import { ROLLOUT_RULES } from "../../../diagnosis/rollout-rules.ts";
import { AlarmCollector } from "../alarms/alarm-facts.ts";
import { DEFAULT_PLAN } from "./core/rollout.ts";

const ORDERS = "default/orders" as ServiceKey;
const ANN = { name: "ann", peer: "" };

/** Requests of a second, failed ones among them, and their latency. */
type Second = readonly [requests: number, failed?: number, ms?: number];

function aService(...versions: string[]) {
  const clock = new FakeClock();
  const plane = aControlPlane(clock, { settleAfterMs: 0 });
  const register = (id: string) => {
    const metadata = new Map([["version", id]]);
    const more = { registrationId: id as RegistrationId, leaseMs: 300_000, metadata };
    plane.replica.register(anInput({ id, ...more }));
  };
  const { rollouts } = plane.access;
  const service = {
    plane,
    versions,
    /** Lets seconds pass with this traffic by version. */
    async run(seconds: number, traffic: Record<string, Second> = {}, isServed = false) {
      for (let i = 0; i < seconds; i++) {
        const endpoints = Object.entries(traffic).map(([id, [requests, failed = 0, ms = 20]]) => {
          const times = new LatencyHistogram();
          for (let n = 0; n < requests; n++) times.record(ms);
          const latency = {
            latency: times.counts,
            latencyLower: times.lowerCounts,
            latencySumMs: times.sumMs,
          };
          return {
            id,
            succeeded: requests - failed,
            failed,
            cancelled: 0,
            inFlight: 0,
            ejectedBy: 0,
            ...latency,
          };
        });
        const names = { namespace: "default", service: "orders", source: "" };
        plane.traffic.reported({ ...names, endpoints, retries: 0, unavailable: 0, isServed });
        service.versions.forEach(register);
        clock.advance(1_000);
        await new Promise(setImmediate);
      }
    },
    start: (version: string, plan = {}) =>
      rollouts.start(
        ANN,
        ORDERS,
        { ...DEFAULT_PLAN, stepTimeMs: 10_000, to: { version }, ...plan },
        "",
      ),
    change: (action: "pause" | "resume" | "promote" | "abort") =>
      rollouts.change(ANN, ORDERS, action, ""),
    status: () => rollouts.get(ANN, ORDERS),
    retired: () => plane.features.open.rollouts.running.followed.get(ORDERS)?.spec.retired,
    alarms() {
      const facts = new AlarmCollector(plane).facts([], []);
      return ROLLOUT_RULES.flatMap(({ id, find }) =>
        find(facts, 0)?.map(({ what }) => `${id}: ${what}`),
      );
    },
  };
  onTestFinished(() => void plane.stop());
  return service;
}

const EQUAL = { v1: [100], v2: [100] } as const;

test.each([false, true])(
  "a good version passes each step in its time (counted beside the instances: %s)",
  async (isServed) => {
    const service = aService("v1", "v2");
    await service.run(1);
    await service.start("v2");
    await service.run(9, EQUAL, isServed);
    expect(await service.status()).toMatchObject({ state: "observing", percent: 1 });
    await service.run(32, EQUAL, isServed);
    expect(await service.status()).toMatchObject({ state: "observing", percent: 100 });
    await service.run(15, { v2: [100] }, isServed);
    expect(await service.status()).toMatchObject({ state: "promoted", isOver: true });
    expect([service.retired(), service.alarms()]).toEqual([[{ version: "v1" }], []]);
  },
);

test("too few requests are a state that raises an alarm, and never a verdict", async () => {
  const service = aService("v1", "v2");
  await service.run(1);
  await service.start("v2", { stepTimeoutMs: 30_000 });
  await service.run(40, { v1: [100], v2: [1] });
  expect(await service.status()).toMatchObject({
    state: "too-few-requests",
    percent: 1,
    isStalled: true,
  });
  expect(service.alarms()).toEqual([expect.stringMatching(/^rollout-stalled/)]);
  await service.run(3, EQUAL);
  expect(await service.status()).toMatchObject({ percent: 10, isStalled: false });
});

test("a version that breaks late in a pause is rolled back, and people are told why", async () => {
  const service = aService("v1", "v2");
  await service.run(1);
  await service.start("v2");
  await service.change("pause");
  await service.run(1_200, EQUAL);
  expect(await service.status()).toMatchObject({ state: "paused", percent: 1 });
  await service.run(30, { v1: [100], v2: [100, 10] });
  expect(await service.status()).toMatchObject({ state: "rolled-back", percent: 0 });
  expect(service.alarms()).toEqual([
    expect.stringMatching(/^rollout-rolled-back.*requests failed/),
  ]);
});

test("a fault that hits both versions alike rolls nothing back", async () => {
  const service = aService("v1", "v2");
  await service.run(1);
  await service.start("v2");
  await service.run(20, { v1: [100, 30, 900], v2: [100, 30, 900] });
  expect((await service.status()).isOver).toBe(false);
});

test("at 100 % the new version is compared with what the old one did before", async () => {
  const service = aService("v1", "v2");
  await service.run(1);
  await service.start("v2", { steps: [50, 100] });
  await service.run(14, EQUAL);
  await service.run(5, { v2: [200, 0, 60] });
  expect(await service.status()).toMatchObject({
    state: "rolled-back",
    step: 1,
    detail: expect.stringContaining("latency"),
  });
});

test("a rollout waits for its first instance, and is rolled back when the last one has gone", async () => {
  const service = aService("v1");
  await service.run(1);
  await service.start("v2");
  await service.run(100, { v1: [100] });
  expect(await service.status()).toMatchObject({
    isOver: false,
    detail: "no healthy instance has version=v2",
  });
  service.versions = ["v1", "v2"];
  await service.run(2);
  service.versions = ["v1"];
  service.plane.replica.deregister({
    service: ORDERS,
    instanceId: "v2",
    registrationId: "v2",
  } as never);
  await service.run(62);
  expect((await service.status()).state).toBe("rolled-back");
});

test("what one rollout retired gets no requests in the next, unless it is the new version", async () => {
  const service = aService("v1", "v2", "v3");
  await service.run(1);
  await service.start("v2");
  await expect(service.start("v3")).rejects.toThrow("under way");
  await service.change("abort");
  await expect(service.change("promote")).rejects.toThrow("aborted already");
  await service.start("v3");
  expect(service.retired()).toEqual([{ version: "v2" }]);
  await service.change("promote");
  await service.start("v1");
  expect(service.retired()).toEqual([{ version: "v2" }]);
});
