import { expect, test } from "vitest";
import { MAX_LOG_ENTRIES } from "../../../src/replication/core/change-log.ts";
import { TestConsul } from "../../support/control-plane/consul-listener.ts";
import { aRegisterInput } from "../../support/control-plane/control-plane.ts";
import { aLeaseKey } from "../../support/registry/builders.ts";
import { MemoryStore } from "../../support/registry/memory-store.ts";
import { FakeCluster } from "../../support/replication/fake-cluster.ts";

const HOUR_MS = 3_600_000;

/** Simulating hours in one-second steps takes several seconds of real time. */
const PATIENCE = { timeout: 600_000 };

type Plane = ReturnType<FakeCluster["replica"]>;

async function four() {
  const cluster = new FakeCluster();
  const ids = ["one", "two", "three", "four"];
  const [one, two, three] = ids.map((id) => cluster.replica(id)) as [Plane, Plane, Plane, Plane];
  await cluster.pass(3_000);
  return { cluster, one, two, three };
}

function idsAt({ replica }: Plane): string[] {
  const records = replica.registry.services.get(aLeaseKey("a").service)?.records.values() ?? [];
  return [...records].map(({ id }) => id).sort();
}

test(
  "a replica that was offline for hours removes an instance evicted meanwhile, even if the owner is dead",
  PATIENCE,
  async () => {
    const { cluster, one, two, three } = await four();
    one.replica.register(aRegisterInput({ id: "a" }));
    await cluster.pass(100);
    cluster.network.disconnect("two");
    cluster.network.kill("one");
    await three.replica.evict(aLeaseKey("a"));
    await cluster.pass(1.2 * HOUR_MS, 1_000);
    expect([idsAt(two), idsAt(three)]).toEqual([["a"], []]);
    cluster.network.connect("two");
    await cluster.pass(180_000, 100);
    expect([idsAt(two), idsAt(three)]).toEqual([[], []]);
  },
);

test(
  "a replica that was offline for hours removes an instance evicted meanwhile, even if the owner has restarted",
  PATIENCE,
  async () => {
    const { cluster, one, two, three } = await four();
    one.replica.register(aRegisterInput({ id: "a" }));
    await cluster.pass(100);
    cluster.network.disconnect("two");
    await three.replica.evict(aLeaseKey("a"));
    cluster.network.kill("one");
    await cluster.pass(1_000);
    // Later changes push the eviction out of the log of the replica that recorded it.
    const others = three.replica.attach("others", { notice() {}, drain() {}, end() {} });
    for (let i = 0; i <= MAX_LOG_ENTRIES; i++)
      others.register(aRegisterInput({ service: "other", id: `i${i}` }));
    others.flush();
    const again = cluster.replica("one", "again");
    const session = again.replica.attach("client", { notice() {}, drain() {}, end() {} });
    session.register(aRegisterInput({ id: "b" }));
    session.flush();
    const passWithBeats = async (ms: number, stepMs: number): Promise<void> => {
      for (let passed = 0; passed < ms; passed += 5_000) {
        session.beat();
        others.beat();
        await cluster.pass(5_000, stepMs);
      }
    };
    await passWithBeats(1.2 * HOUR_MS, 1_000);
    expect([idsAt(again), idsAt(two)]).toEqual([["b"], ["a"]]);
    cluster.network.connect("two");
    await passWithBeats(60_000, 100);
    expect([idsAt(again), idsAt(two)]).toEqual([["b"], ["b"]]);
  },
);

function recordAt({ replica }: Plane, id: string) {
  return replica.registry.find(aLeaseKey(id)) ?? expect.unreachable(`${id} is not registered`);
}

const SHORT = { retentionMs: 60_000 };

/** Starts three replicas, and registers instances at the first one. */
async function threeWith(store?: MemoryStore) {
  const cluster = new FakeCluster();
  const one = cluster.replica("one", "one", { ...SHORT, ...(store && { store }) });
  const [two, three] = ["two", "three"].map((id) => cluster.replica(id, id, SHORT)) as [
    Plane,
    Plane,
  ];
  await cluster.pass(3_000);
  const session = one.replica.attach("client", { notice() {}, drain() {}, end() {} });
  for (const id of ["kept", "removed"]) session.register(aRegisterInput({ id }));
  session.flush();
  await cluster.pass(3_000);
  const everListed = new Set<string>();
  const watch = async (ms: number, each = () => {}): Promise<void> => {
    for (let passed = 0; passed < ms; passed += 10) {
      each();
      await cluster.pass(10);
      for (const id of [...idsAt(two), ...idsAt(three)]) everListed.add(id);
    }
  };
  return { cluster, one, two, three, session, everListed, watch };
}

test(
  "an instance that was removed while its replica was cut off does not return",
  PATIENCE,
  async () => {
    const { cluster, one, two, session, everListed, watch } = await threeWith();
    session.register({ ...aRegisterInput({ id: "removed" }), isProvisional: true });
    session.flush();
    await cluster.pass(2_000);
    cluster.network.disconnect("one");
    await two.replica.evict(aLeaseKey("removed"));
    session.register(aRegisterInput({ id: "meanwhile" }));
    session.flush();
    for (let i = 0; i < 60; i++) {
      session.beat();
      await cluster.pass(5_000, 500);
    }
    expect(two.replica.registry.tombstones.size).toBe(0);
    cluster.network.connect("one");
    await watch(30_000, () => session.beat());
    expect([...everListed]).not.toContain("removed");
    expect([idsAt(one), idsAt(two)]).toEqual([
      ["kept", "meanwhile"],
      ["kept", "meanwhile"],
    ]);
  },
);

test.each([[{}], [{ Check: { TTL: "10s", Status: "passing" } }]])(
  "a Consul service with %j stays deregistered after a long partition of its replica",
  PATIENCE,
  async (more) => {
    const cluster = new FakeCluster();
    const [one, two] = ["one", "two", "three"].map((id) => cluster.replica(id, id, SHORT)) as [
      Plane,
      Plane,
    ];
    await cluster.pass(3_000);
    for (const ID of ["kept", "removed"])
      await new TestConsul(one, cluster.clock).put("/v1/agent/service/register", {
        Name: "orders",
        ID,
        Port: 80,
        ...more,
      });
    await cluster.pass(3_000);
    cluster.network.disconnect("one");
    await two.replica.evict(aLeaseKey("removed"));
    await cluster.pass(300_000, 500);
    expect(two.replica.registry.tombstones.size).toBe(0);
    cluster.network.connect("one");
    await cluster.pass(40_000, 100);
    expect([idsAt(one), idsAt(two)]).toEqual([["kept"], ["kept"]]);
  },
);

test(
  "a drained instance that was removed while its replica was stopped does not return",
  PATIENCE,
  async () => {
    const store = new MemoryStore();
    const { cluster, one, two, everListed, watch } = await threeWith(store);
    await one.registry.setDraining(recordAt(one, "removed"), true);
    await cluster.pass(2_000);
    cluster.network.kill("one");
    const saved = Object.assign(new MemoryStore(), { ...store, journal: [...store.journal] });
    await two.replica.evict(aLeaseKey("removed"));
    await cluster.pass(300_000, 500);
    const again = cluster.replica("one", "again", { ...SHORT, store: saved });
    expect(idsAt(again)).toContain("removed");
    await watch(8_000);
    expect([...everListed]).toEqual(["kept"]);
    expect(idsAt(again)).toEqual(["kept"]);
  },
);

test(
  "an instance that the others gave up returns if its client stayed with the cut-off replica",
  PATIENCE,
  async () => {
    const { cluster, one, two, session, watch } = await threeWith();
    cluster.network.disconnect("one");
    for (const id of idsAt(two)) two.registry.expire(recordAt(two, id));
    for (let i = 0; i < 80; i++) {
      session.beat();
      await cluster.pass(5_000, 500);
    }
    expect([idsAt(two), two.replica.registry.tombstones.size]).toEqual([[], 0]);
    cluster.network.connect("one");
    await watch(15_000, () => session.beat());
    expect([idsAt(one), idsAt(two)]).toEqual([
      ["kept", "removed"],
      ["kept", "removed"],
    ]);
  },
);
