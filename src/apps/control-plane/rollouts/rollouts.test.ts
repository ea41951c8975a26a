import { expect, onTestFinished, test } from "vitest";
import { aControlPlane, anInput } from "../../../../test/support/control-plane.ts";
import { FakeClock } from "../../../../test/support/fake-clock.ts";
import type { RegistrationId, ServiceKey } from "../../../core/model/names.ts";
import { LatencyHistogram } from "../../../core/telemetry/latency-histogram.ts";
import { ROLLOUT_RULES } from "../../../diagnosis/rollout-rules.ts";
import { AlarmCollector } from "../alarms/alarm-facts.ts";
import type { RolloutAction } from "./core/commands.ts";
import { DEFAULT_PLAN } from "./core/rollout-spec.ts";

const ORDERS = "default/orders" as ServiceKey;
const ANN = { name: "ann", peer: "" };

/** Requests of a second, failed ones among them, and their latency. */
type Second = readonly [requests: number, failed?: number, ms?: number];

function aService(...versions: string[]) {
  const clock = new FakeClock();
  const plane = aControlPlane(clock, { settleAfterMs: 0 });
  const starts = new Map<string, number>();
  const register = (id: string) => {
    const metadata = new Map([["version", id]]);
    const registrationId = `${id}-${starts.get(id) ?? 0}` as RegistrationId;
    const more = { registrationId, leaseMs: 300_000, metadata };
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
    change: (action: RolloutAction) => rollouts.change(ANN, ORDERS, action, ""),
    apply(kind: string, spec: object, name = "orders") {
      const wanted = {
        kind,
        namespace: "default",
        name,
        spec: JSON.stringify(spec),
        etag: "",
        source: "",
      };
      return plane.access.resources.apply(ANN, [wanted], { isValidateOnly: false, requestId: "" });
    },
    /** From now on, these versions have an instance. */
    async only(...ids: string[]) {
      for (const id of service.versions.filter((one) => !ids.includes(one))) {
        const registrationId = `${id}-${starts.get(id) ?? 0}`;
        void plane.replica.deregister({ service: ORDERS, instanceId: id, registrationId } as never);
        starts.set(id, (starts.get(id) ?? 0) + 1);
      }
      service.versions = ids;
      await service.run(3);
    },
    weights: () =>
      Object.fromEntries(
        plane.discovery
          .find(ORDERS)
          ?.endpoints()
          .map(({ id, weight }) => [id, weight > 0]) ?? [],
      ),
    spec: () => plane.features.open.rollouts.running.followed.get(ORDERS)?.spec,
    register,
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
    percent: 50,
    detail: expect.stringMatching(/compared again.*latency/),
  });
  // It is slow only under the whole load.
  await service.run(14, EQUAL);
  await service.run(5, { v2: [200, 0, 60] });
  expect(await service.status()).toMatchObject({ state: "rolled-back", step: 1 });
});

test("a dependency that fails at 100 % rolls nothing back", async () => {
  const service = aService("v1", "v2");
  await service.run(1);
  await service.start("v2", { steps: [50, 100] });
  await service.run(14, EQUAL);
  await service.run(3, { v2: [200, 60] });
  await service.run(16, { v1: [200, 60], v2: [200, 60] });
  await service.run(14, { v2: [200, 60] });
  expect((await service.status()).state).toBe("promoted");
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
  await service.only("v1");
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

test("versions stay retired while they are down, also one that was down at the promotion", async () => {
  const service = aService("v1", "v2");
  await service.run(1);
  await service.start("v2");
  await service.change("abort");
  await service.only("v1", "v3");
  await service.start("v3");
  await service.only("v3");
  await service.change("promote");
  expect(service.retired()).toEqual([{ version: "v2" }, { version: "v1" }]);
});

test("no command retires the only version that works, and one takes a promotion back", async () => {
  const service = aService("v1");
  await service.run(1);
  await service.start("v2");
  await expect(service.change("promote")).rejects.toThrow("no healthy instance");
  await service.only("v2");
  await expect(service.change("abort")).rejects.toThrow("only version=v2 has healthy");
  await service.change("promote");
  await expect(service.change("abort")).rejects.toThrow("weir rollout undo");
  await expect(service.change("undo")).rejects.toThrow("former version (version=v1)");
  await service.only("v1", "v2");
  expect(await service.change("undo")).toMatchObject({ state: "aborted", servedPercent: 0 });
  await service.change("undo");
  expect(service.retired()).toEqual([{ version: "v2" }]);
});

test("a failing version stays while the old one is away, and the status shows its real share", async () => {
  const service = aService("v1", "v2");
  await service.run(1);
  await service.start("v2");
  await service.run(5, EQUAL);
  await service.only("v2");
  await service.run(20, { v2: [100, 50] });
  expect(await service.status()).toMatchObject({
    isOver: false,
    isStalled: true,
    servedPercent: 100,
  });
  await service.only("v1", "v2");
  expect((await service.status()).state).toBe("rolled-back");
});

test("a version that never becomes healthy ends its rollout, and an outage of both does not", async () => {
  const service = aService("v1");
  await service.run(1);
  await service.start("v2", { stepTimeoutMs: 30_000 });
  await service.run(32);
  expect(await service.status()).toMatchObject({
    state: "rolled-back",
    detail: expect.stringContaining("became healthy"),
  });
  await service.only("v1", "v3");
  await service.start("v3");
  await service.only();
  await service.run(100);
  expect((await service.status()).isOver).toBe(false);
});

test("a saved state is not applied, and no revision of it can be restored", async () => {
  const service = aService("v1", "v2");
  await service.run(1);
  await service.start("v2");
  const saved = service.spec() ?? {};
  await service.change("abort");
  expect(await service.apply("Rollout", saved)).toMatchObject([
    { whyKept: expect.stringContaining("weir rollout") },
  ]);
  const name = { kind: "Rollout", namespace: "default", name: "orders" };
  const change = { etag: "", isValidateOnly: false, requestId: "" };
  const { resources } = service.plane.access;
  await expect(resources.rollback(ANN, name, 1, change)).rejects.toThrow("only `weir rollout`");
  expect(service.spec()?.state).toBe("aborted");
  await resources.delete(ANN, name, change);
  await service.apply("Rollout", saved);
  expect(service.spec()).toBeUndefined();
});

test("a Route that would decide the share is refused, and rules that choose a version are named", async () => {
  const service = aService("v1", "v2");
  await service.run(1);
  await service.start("v2");
  const subset = { version: "v2" };
  await expect(service.apply("Route", { backends: [{ subset }] })).rejects.toThrow(
    "rollout to version=v2",
  );
  await service.apply(
    "Route",
    { rules: [{ name: "beta", backends: [{ service: "orders", subset }] }] },
    "edge",
  );
  expect((await service.status()).exceptions).toEqual([
    "rule beta of the Route of default/edge chooses version=v2, whatever the rollout's share",
  ]);
  expect((await service.change("abort")).exceptions).toEqual([expect.stringContaining("retired")]);
});

const AUTOMATIC = { rollout: { label: "version", steps: [10, 100], stepTime: "5s" } };

test("under a Policy a new version has no weight until its rollout has begun, which needs no command", async () => {
  const service = aService("v1");
  await service.apply("Policy", AUTOMATIC);
  await service.run(3);
  expect(await service.status()).toMatchObject({ state: "adopted", to: "version=v1" });
  service.register("v2");
  service.plane.discovery.commit();
  expect(service.weights()).toEqual({ v1: true, v2: false });
  await service.only("v1", "v2");
  expect(await service.status()).toMatchObject({ to: "version=v2", percent: 10 });
  expect(service.weights()).toEqual({ v1: true, v2: true });
  await service.run(20, EQUAL);
  expect(service.spec()).toMatchObject({ state: "promoted", retired: [{ version: "v1" }] });
  await service.only("v1", "v2", "v3");
  await service.only("v1", "v2", "v3", "v4");
  expect(service.spec()).toMatchObject({
    to: { version: "v4" },
    from: [{ version: "v2" }],
    retired: [{ version: "v1" }, { version: "v3" }],
  });
  await service.apply("Policy", {});
  await service.run(2);
  expect(service.spec()?.from).toBeUndefined();
});

test("a version that replaces the old one at once is adopted, and is the next one's yardstick", async () => {
  const service = aService("v1");
  await service.apply("Policy", AUTOMATIC);
  await service.run(3);
  await service.only("v2");
  expect(await service.status()).toMatchObject({
    state: "adopted",
    to: "version=v2",
    servedPercent: 100,
  });
  await service.only("v2", "v3");
  expect(await service.status()).toMatchObject({ to: "version=v3", servedPercent: 10 });
});

test.each([true, false])(
  "a version that comes right after the Policy has its rollout too (settled: %s)",
  async (isSettled) => {
    const service = aService("v1");
    await service.run(1);
    service.plane.discovery.isSettled = isSettled;
    await service.apply("Policy", AUTOMATIC);
    service.register("v2");
    service.plane.discovery.commit();
    expect(service.weights()).toEqual({ v1: true, v2: false });
    service.plane.discovery.isSettled = true;
    await service.only("v1", "v2");
    expect(service.spec()).toMatchObject({
      to: { version: "v2" },
      from: [{ version: "v1" }],
      percent: 10,
    });
  },
);

test("a version that stands in for the old one does not become the next one's yardstick", async () => {
  const service = aService("v1");
  await service.apply("Policy", AUTOMATIC);
  await service.run(3);
  await service.only("v1", "v2");
  await service.only("v2");
  await service.only("v2", "v3");
  expect((await service.status()).exceptions).toEqual(["version=v3 waits for its rollout"]);
  await service.only("v1", "v2", "v3");
  expect(service.spec()).toMatchObject({
    to: { version: "v3" },
    from: [{ version: "v1" }],
    retired: [{ version: "v2" }],
  });
});

test.each([
  ["abort", "v2", [{ version: "v2" }]],
  ["promote", "v1", []],
] as const)(
  "after %s, when only %s runs, the next rollout keeps %j retired",
  async (action, left, retired) => {
    const service = aService("v1", "v2");
    await service.run(1);
    await service.start("v2");
    await service.change(action);
    await service.only(left);
    await service.start("v3");
    expect(service.retired()).toEqual(retired);
  },
);
