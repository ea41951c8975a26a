import { expect, test } from "vitest";
import {
  aControlPlane,
  aRegisterInput,
  TestAgent,
} from "../../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../../test/support/determinism/fake-clock.ts";
import { ReplicaPair } from "../../../../test/support/replication/replica-pair.ts";
import { aTrafficReport } from "../../../../test/support/telemetry/traffic-reports.ts";
import { type InstanceId, type RegistrationId, serviceKey } from "../../../shared/core/names.ts";
import type { ControlPlane } from "../start.ts";
import type { WeightSettings } from "./core/effective-weight.ts";

const ORDERS = serviceKey("default", "orders");

function register(plane: ControlPlane, id: string, more: object = {}): void {
  const of = { id, registrationId: `${id}-1` as RegistrationId, leaseMs: 300_000, ...more };
  plane.replica.register(aRegisterInput(of));
}

function configure(plane: ControlPlane, settings: Partial<WeightSettings>): void {
  plane.weights.configure(ORDERS, settings);
}

function weightsAt({ discovery }: ControlPlane): Record<string, number> {
  discovery.commit();
  const endpoints = discovery.find(ORDERS)?.endpoints() ?? [];
  return Object.fromEntries(endpoints.map(({ id, weight }) => [id, weight]));
}

function whyAt(plane: ControlPlane): string[] {
  const endpoints = plane.replica.resolve(ORDERS).endpoints();
  return endpoints.map((endpoint) => plane.weights.explain(ORDERS, endpoint).why);
}

/** Reports one second of traffic, with 50 requests per instance. */
function report({ traffic }: ControlPlane, latencyMs: Record<string, number>): void {
  const endpoints = Object.entries(latencyMs).map(([id, ms]) => ({
    id,
    succeeded: 50,
    failed: 0,
    cancelled: 0,
    inFlight: 0,
    ejectedBy: 0,
    latency: [50],
    latencySumMs: 50 * ms,
  }));
  const names = { namespace: "default", service: "orders", source: "" };
  traffic.reported(
    aTrafficReport({ ...names, endpoints, retries: 0, unavailable: 0, isServed: true }),
  );
}

const V2 = { metadata: new Map([["version", "v2"]]) };
const LOAD = { a: 299, b: 99, c: 99 };

test("a weight set for an instance id takes precedence over weights set by label", () => {
  const plane = aControlPlane(new FakeClock());
  register(plane, "a", V2);
  register(plane, "constructor");
  const labels = [1, 5].map((weight) => ({ match: { version: "v2" }, weight }));
  configure(plane, { instances: { a: 0 }, labels });
  register(plane, "b", V2);
  expect(weightsAt(plane)).toEqual({ a: 0, b: 5, constructor: 100 });
  expect(whyAt(plane)).toEqual(["0 set by an operator", "5 set for version=v2", "100 registered"]);
});

test("a weight override reaches agents as a delta with only the changed instance", () => {
  const clock = new FakeClock();
  const plane = aControlPlane(clock);
  for (const id of ["a", "b"]) register(plane, id);
  clock.advance(10);
  const agent = new TestAgent(plane, "agent").watch();
  for (const instances of [{ a: 7 }, { a: 7, gone: 1 }, {}]) {
    configure(plane, { instances });
    clock.advance(10);
  }
  const sent = agent.updates.map(({ upserts }) => upserts.map(({ weight }) => weight));
  expect(sent).toEqual([[100, 100], [7], [100]]);
  const [first, second, third] = agent.updates.map(({ digest }) => digest);
  expect(second).not.toEqual(first);
  expect(third).toEqual(first);
});

test("a weight override survives a drain and a restart of the instance", () => {
  const plane = aControlPlane(new FakeClock());
  register(plane, "a");
  const lease = { service: ORDERS, instanceId: "a" as InstanceId, registrationId: "" as const };
  void plane.replica.drain(lease, 0, new AbortController().signal);
  configure(plane, { instances: { a: 7 } });
  expect(weightsAt(plane)).toEqual({ a: 7 });
  expect(plane.replica.resolve(ORDERS).endpoints()[0]?.state).toBe("draining");
  register(plane, "a", { registrationId: "a-2" });
  expect(weightsAt(plane)).toEqual({ a: 7 });
});

test("slow start raises the weight of a new or recovered instance in ten steps", () => {
  const clock = new FakeClock();
  const plane = aControlPlane(clock);
  register(plane, "old");
  clock.advance(60_000);
  configure(plane, { slowStartMs: 20_000, instances: { new: 200 } });
  const ramp = () => {
    const seen = new Set<number | undefined>();
    for (let second = 0; second < 22; second++) {
      expect(weightsAt(plane)["old"]).toBe(100);
      seen.add(weightsAt(plane)["new"]);
      clock.advance(1_000);
    }
    return [...seen];
  };
  const steps = [20, 40, 60, 80, 100, 120, 140, 160, 180, 200];
  register(plane, "new");
  expect(ramp()).toEqual(steps);
  register(plane, "new", { health: "unhealthy" });
  register(plane, "new", { health: "healthy" });
  expect(ramp()).toEqual(steps);
});

test("slow start also works in steps for an instance whose weight is 1", () => {
  const clock = new FakeClock();
  const plane = aControlPlane(clock);
  register(plane, "old", { weight: 1 });
  clock.advance(60_000);
  configure(plane, { slowStartMs: 20_000 });
  register(plane, "new", { weight: 1 });
  const shares = new Set<number>();
  for (let second = 0; second < 22; second++) {
    const { old = 0, new: fresh = 0 } = weightsAt(plane);
    shares.add(fresh / old);
    clock.advance(1_000);
  }
  expect([...shares]).toEqual([0.1, 0.2, 0.3, 0.4, 0.5, 0.6, 0.7, 0.8, 0.9, 1]);
  expect(weightsAt(plane)).toEqual({ old: 1, new: 1 });
});

test("load-based weights fall for a slow instance, and revert when load reports stop", () => {
  const clock = new FakeClock();
  const plane = aControlPlane(clock);
  for (const id of Object.keys(LOAD)) register(plane, id);
  configure(plane, { isAuto: true, instances: { c: 200 } });
  expect(plane.weights.describe(ORDERS)).toContain("the static weights hold");
  const agent = new TestAgent(plane, "agent", false).watch();
  for (let second = 0; second < 60; second++) {
    const before = agent.updates.length;
    report(plane, LOAD);
    clock.advance(1_000);
    expect(agent.updates.length - before).toBeLessThanOrEqual(second === 0 ? 2 : 1);
  }
  expect(weightsAt(plane)).toEqual({ a: expect.closeTo(35, -1), b: 100, c: 200 });
  expect(plane.weights.describe(ORDERS)).toContain("3 of 3 instances");
  expect(whyAt(plane)[0]).toMatch(/^100 registered, x 0\.3\d by load$/);
  clock.advance(35_000);
  expect(weightsAt(plane)).toEqual({ a: 100, b: 100, c: 200 });
  expect(whyAt(plane)[0]).toBe("100 registered, no recent load figures");
});

test("all replicas serve the same load-based weights after the replica that computes them fails", async () => {
  const pair = new ReplicaPair();
  const start = (id: string): ControlPlane => {
    const plane = pair.start(id);
    configure(plane, { isAuto: true });
    return plane;
  };
  const [one, two, three] = [start("one"), start("two"), start("three")];
  await pair.pass(3_000);
  for (const id of Object.keys(LOAD)) register(two, id);
  const load = async (seconds: number, check = () => {}) => {
    for (let second = 0; second < seconds; second++) {
      report(two, LOAD);
      await pair.pass(1_000);
      check();
    }
  };
  await load(40);
  const settled = weightsAt(one);
  expect(settled["a"]).toBeLessThan(40);
  expect(two.weights.describe(ORDERS)).toContain("replica one");
  pair.network.kill("one");
  await load(15, () => expect([two, three].map(weightsAt)).toEqual([settled, settled]));
  expect(two.weights.describe(ORDERS)).toContain("replica three");
  const four = start("four");
  await load(8, () => expect(weightsAt(two)).toEqual(settled));
  expect(weightsAt(four)).toEqual(settled);
  expect(four.replica.resolve(ORDERS).digest).toEqual(two.replica.resolve(ORDERS).digest);
});

test("concurrent weight changes to one service are all applied", async () => {
  const plane = aControlPlane(new FakeClock());
  for (const id of ["a", "b", "c"]) register(plane, id, V2);
  const operator = { name: "operator", peer: "" };
  const set = (instanceId: string, weight?: number) => {
    const labels = instanceId === "" ? V2.metadata : new Map();
    return plane.access.weights.set(operator, {
      namespace: "default",
      service: "orders",
      instanceId,
      labels,
      weight,
    });
  };
  await Promise.all([set("a", 1), set("b", 2), set("", 3)]);
  expect(weightsAt(plane)).toEqual({ a: 1, b: 2, c: 3 });
  expect(await set("", 3)).toMatchObject({ changed: false, instanceCount: 3 });
  expect((await set("", 4)).warnings.at(-1)).toContain("2 of these instances keep the weight");
  for (const id of ["a", "b", ""]) expect(await set(id)).toMatchObject({ changed: true });
  expect(await set("a")).toMatchObject({ changed: false });
  expect(weightsAt(plane)).toEqual({ a: 100, b: 100, c: 100 });
  expect(plane.access.resources.list(operator, "", "", { size: 10, token: "" }).items).toEqual([]);
});
