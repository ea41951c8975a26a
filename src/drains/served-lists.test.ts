import { expect, test } from "vitest";
import { TestConsul } from "../../test/support/control-plane/consul-listener.ts";
import { aControlPlane, aRegisterInput } from "../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../test/support/determinism/fake-clock.ts";
import { aLeaseKey } from "../../test/support/registry/builders.ts";
import { MemoryStore } from "../../test/support/registry/memory-store.ts";
import { FakeCluster } from "../../test/support/replication/fake-cluster.ts";
import { readerSettingsOf } from "../apps/control-plane/compat/reader-settings.ts";
import type { ControlPlane } from "../apps/control-plane/start.ts";
import type { ListReader } from "./list-reader.ts";

const caller = { name: "anonymous", peer: "10.0.0.5:4000" };

function start(
  ids = ["a", "b"],
  more: Parameters<typeof aControlPlane>[1] = {},
  clock = new FakeClock(),
) {
  const plane = aControlPlane(clock, more);
  register(plane, ids);
  clock.advance(10);
  return { plane, clock };
}

function register({ replica }: ControlPlane, ids: string[]): void {
  for (const id of ids) replica.register(aRegisterInput({ id, leaseMs: 300_000 }));
}

function read(
  { access }: ControlPlane,
  kind: ListReader["kind"],
  more: Partial<ListReader> = {},
): void {
  access.registry.reading(
    { kind, caller, ...more },
    kind === "eureka" ? "default" : "default/orders",
  )();
}

/** Drains `a`. @returns the outcome, followed by each entry's kind and remaining seconds */
async function drain({ replica }: ControlPlane, pass = async () => {}): Promise<string> {
  const draining = replica.drain(aLeaseKey("a"), 0, new AbortController().signal);
  await pass();
  const { outcome, pending } = await draining;
  const entries = pending.map(
    ({ kind, remainingMs }) => `${kind}${remainingMs ? ` ${Math.round(remainingMs / 1_000)}` : ""}`,
  );
  return [outcome, ...entries].join(", ");
}

test.each([
  ["dns", 9],
  ["resolve", 9],
  ["consul", 40],
  ["nacos", 45],
  ["eureka", 70],
] as const)(
  "a drain waits for a %s client until %d s after its last list with the instance",
  async (kind, seconds) => {
    const { plane, clock } = start();
    read(plane, kind);
    clock.advance(2_000);
    expect(await drain(plane)).toBe(`deadline, in-flight ${seconds - 2}`);
    clock.advance(1_000);
    read(plane, kind);
    clock.advance(seconds * 1_000 - 4_000);
    expect(await drain(plane)).toBe("deadline, in-flight 1");
    clock.advance(1_000);
    expect(await drain(plane)).toBe("safe, assumed-idle");
  },
);

test("a blocking Consul query counts from the change that ends it, and a list of checks does not count", async () => {
  const { plane, clock } = start();
  const consul = new TestConsul(plane, clock);
  const { index } = await consul.get("/v1/health/service/orders");
  clock.advance(50_000);
  const blocked = consul.get(`/v1/health/service/orders?index=${index}`);
  await consul.get("/v1/health/checks/orders");
  clock.advance(50_000);
  expect(await drain(plane)).toBe("deadline, in-flight 9");
  await blocked;
});

test("the last instance is needed by a service's readers, but by Eureka's only while they may list it", async () => {
  const outcomes = [];
  for (const kind of ["consul", "eureka"] as const) {
    const { plane, clock } = start(["a"]);
    read(plane, kind);
    outcomes.push(await drain(plane));
    clock.advance(80_000);
    read(plane, kind);
    outcomes.push(await drain(plane));
  }
  const never = "deadline, last-endpoint";
  expect(outcomes).toEqual([never, never, never, "safe, assumed-idle"]);
});

test.each([
  ["10.0.0.0/24", {}, "safe"],
  ["10.0.1.0/24", {}, "deadline, in-flight 20"],
  ["10.0.0.5", { forwardedFor: "10.0.9.9" }, "deadline, in-flight 20"],
  ["caller=anonymous", {}, "safe"],
  ["user-agent=Prometheus", { userAgent: "Prometheus/3.1" }, "safe"],
  ["user-agent=Prometheus", { userAgent: "Java" }, "deadline, in-flight 20"],
])("the passive reader %s with %j gives: %s", async (passive, more, outcome) => {
  const readers = readerSettingsOf({ passiveReaders: [passive], readerCacheTimes: ["eureka=20s"] });
  const { plane } = start(["a", "b"], { readers });
  read(plane, "eureka", more);
  expect(await drain(plane)).toBe(outcome);
});

test.each([
  [[], ["b"]],
  [["10.0.0.5"], ["a", "b"]],
])(
  "with the passive readers %j, Consul's unfiltered lists show %j during a drain",
  async (passiveReaders, ids) => {
    const readers = readerSettingsOf({ passiveReaders, readerCacheTimes: [] });
    const { plane, clock } = start(["a", "b"], { readers });
    const consul = Object.assign(new TestConsul(plane, clock), { caller });
    await drain(plane);
    expect((await consul.get("/v1/health/service/orders")).body).toMatchObject(
      ids.map((ID) => ({ Service: { ID } })),
    );
    expect((await consul.get("/v1/catalog/service/orders")).body).toHaveLength(ids.length);
  },
);

test.each([
  ["stale=&wait=120000ms", ["a", "b"]],
  ["dc=dc1&stale&index=0&wait=525s", ["a", "b"]],
  ["passing=1&stale=&wait=120000ms", ["b"]],
  ["wait=120000ms", ["b"]],
  ["wait=14000ms", ["b"]],
])("only a scraper's discovery is passive by default: ?%s shows %j", async (query, ids) => {
  const { plane, clock } = start();
  const consul = Object.assign(new TestConsul(plane, clock), { caller });
  await consul.get(`/v1/health/service/orders?${query}`);
  expect((await drain(plane)).startsWith("safe")).toBe(ids.includes("a"));
  expect((await consul.get(`/v1/health/service/orders?${query}`)).body).toMatchObject(
    ids.map((ID) => ({ Service: { ID } })),
  );
});

test("after a restart, a drain waits for readers of the offered APIs that have not come back yet", async () => {
  const store = new MemoryStore();
  const { clock } = start(["a", "b"], { store });
  clock.advance(1_500);
  await new Promise(setImmediate);
  const readers = readerSettingsOf({
    passiveReaders: [],
    readerCacheTimes: [],
    consul: "[::]:8500",
  });
  const plane = aControlPlane(clock, { store, readers, settleAfterMs: 0 });
  await drain(plane);
  clock.advance(30_000);
  expect(await drain(plane)).toContain("in-flight 10");
});

test("a replica in a crash loop delays a drain by at most two cache times", async () => {
  const cluster = new FakeCluster();
  const [one] = ["one", "two", "three"].map((id) => cluster.replica(id)) as [ControlPlane];
  await cluster.pass(10_000, 250);
  register(one, ["a", "b"]);
  read(one, "resolve");
  const outcomes = [];
  for (let run = 0; run < 5; run++) {
    cluster.network.kill(run === 0 ? "three" : `three-${run - 1}`);
    cluster.replica("three", `three-${run}`, { settleAfterMs: 0 });
    await cluster.pass(6_000, 250);
    outcomes.push((await drain(one, () => cluster.pass(100))).includes("in-flight"));
  }
  expect(outcomes).toEqual([true, true, true, false, false]);
});

test("after a restart, a reader may still have a list of the previous run", async () => {
  const store = new MemoryStore();
  const { clock } = start(["a", "b"], { store });
  clock.advance(1_500);
  await new Promise(setImmediate);
  const plane = aControlPlane(clock, { store, settleAfterMs: 0 });
  await drain(plane);
  clock.advance(30_000);
  read(plane, "eureka");
  expect(await drain(plane)).toContain("in-flight 40");
});

test("a drain waits for the readers of another replica, also after they have left a dead replica", async () => {
  const cluster = new FakeCluster();
  const [one, two, three] = ["one", "two", "three"].map((id) => cluster.replica(id)) as [
    ControlPlane,
    ControlPlane,
    ControlPlane,
  ];
  const pass = () => cluster.pass(100);
  await cluster.pass(80_000, 250);
  register(one, ["a", "b"]);
  await pass();
  read(three, "eureka");
  expect(await drain(one, pass)).toBe("deadline, in-flight 70");
  cluster.network.kill("three");
  await cluster.pass(40_000, 250);
  read(two, "eureka");
  expect(await drain(one, pass)).toMatch(/^deadline, in-flight (29|30)$/);
});
