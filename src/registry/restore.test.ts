import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import {
  aControlPlane,
  aRegisterInput,
  TestAgent,
} from "../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../test/support/determinism/fake-clock.ts";
import { aLeaseKey } from "../../test/support/registry/builders.ts";
import { MemoryStore } from "../../test/support/registry/memory-store.ts";
import { FakeCluster } from "../../test/support/replication/fake-cluster.ts";
import type { ControlPlane } from "../apps/control-plane/start.ts";
import { restoreRegistry } from "./restore.ts";
import type { SnapshotHeader, SnapshotRecord } from "./store/registry-store.ts";

/** An in-memory store that survives simulated restarts. */
const input = (id: string) => aRegisterInput({ id, registrationId: `r-${id}` as never });

/** Runs a replica that registers a, b and c, writes a snapshot, drains a and deregisters b. Returns its epoch. */
async function firstRun(store: MemoryStore, clock: FakeClock): Promise<number> {
  const plane = aControlPlane(clock, { store });
  for (const id of ["a", "b", "c"]) plane.replica.register(input(id));
  clock.advance(1_500);
  await nextTurn();
  void plane.replica.drain(aLeaseKey("a"), 0, new AbortController().signal);
  await plane.replica.deregister(aLeaseKey("b"));
  return plane.watches.epoch;
}

test("each restart gets a new epoch, even if the clock went back and the last epoch was not saved", async () => {
  const store = new MemoryStore();
  const clock = new FakeClock();
  const first = await firstRun(store, clock);
  clock.wallStepMs = -3_600_000;
  const second = aControlPlane(clock, { store }).watches.epoch;
  clock.advance(500);
  const third = aControlPlane(clock, { store }).watches.epoch;
  expect(second).toBeGreaterThan(first);
  expect(third).toBeGreaterThan(first);
  expect(third).not.toBe(second);
});

test("a restart restores instances, and keeps acknowledged drains and deregistrations", async () => {
  const store = new MemoryStore();
  const clock = new FakeClock();
  const firstEpoch = await firstRun(store, clock);
  expect(store.journal.map(({ kind }) => kind)).toEqual(["drain", "deregister"]);

  const plane = aControlPlane(clock, { store, settleAfterMs: 30_000 });
  expect(plane.watches.epoch).toBeGreaterThan(firstEpoch);
  const agent = new TestAgent(plane, "agent").watch();
  expect(agent.updateLines).toEqual(["snapshot>1 +a:draining +c:healthy unsettled"]);
  expect(() => plane.replica.register(input("b"))).toThrow(/deregistered and cannot come back/);
});

test.each([
  ["of a cluster", 59, [{ replicaId: "peer" }], ["a", "c"]],
  ["of a cluster", 61, [{ replicaId: "peer" }], ["a"]],
  ["without peers", 61, [], ["a", "c"]],
])(
  "a replica %s that was stopped for %d minutes restores no instance whose removal its peers may have forgotten",
  async (_, minutes, peers, expected) => {
    const store = new MemoryStore();
    const clock = new FakeClock();
    await firstRun(store, clock);
    store.header = { ...store.header, peers } as unknown as SnapshotHeader;
    clock.wallStepMs = minutes * 60_000;
    const { registry } = aControlPlane(clock, { store }).replica;
    expect(["a", "b", "c"].filter((id) => registry.find(aLeaseKey(id)))).toEqual(expected);
  },
);

test("a lease restored after a restart does not expire before the replica has settled", async () => {
  const store = new MemoryStore();
  const clock = new FakeClock();
  await firstRun(store, clock);
  const plane = aControlPlane(clock, { store, settleAfterMs: 30_000 });
  const agent = new TestAgent(plane, "agent").watch();
  clock.advance(25_000);
  agent.ack();
  void plane.replica.renew([aLeaseKey("c")]);
  const removed = () => agent.updates.flatMap(({ removals }) => removals.map(({ id }) => id));
  clock.advance(4_000);
  expect(removed()).toEqual([]);
  clock.advance(6_000);
  expect(removed()).toEqual(["a"]);
  expect(plane.replica.registry.find(aLeaseKey("c"))?.endpoint.state).toBe("healthy");
});

test("snapshots are written only after changes", async () => {
  const store = new MemoryStore();
  const clock = new FakeClock();
  const plane = aControlPlane(clock, { store });
  plane.replica.register(input("a"));
  clock.advance(1_000);
  await nextTurn();
  expect(store.records.map(({ instance }) => instance.id)).toEqual(["a"]);
  const written = store.snapshotCount;
  for (let i = 0; i < 10; i++) {
    clock.advance(1_000);
    void plane.replica.renew([aLeaseKey("a")]);
    await nextTurn();
  }
  expect(store.snapshotCount).toBe(written);
});

test("after a restart, instances adopted from a dead replica are probed instead of expired", async () => {
  const cluster = new FakeCluster();
  const [kept, unowned] = ["kept", "unowned"].map((id) => input(id).instance);
  if (kept === undefined || unowned === undefined) throw new Error("unreachable");
  const part = { firstRegisteredHlc: 1_000, operatorRevision: 0, isDraining: false, adoption: 1 };
  const records: SnapshotRecord[] = [
    { instance: kept, ...part },
    { instance: unowned, ...part, isUnowned: true },
  ];
  const loaded = { header: undefined, records, journal: [], problems: [] };
  const { registry } = cluster.replica("one").replica;
  restoreRegistry(registry, loaded, { nowMs: 0, wallMs: cluster.clock.wallMs() }, 30_000);
  expect(registry.unowned.group.members().map(({ id }) => id)).toEqual(["unowned"]);
  expect(registry.find(aLeaseKey("unowned"))).toMatchObject({ isSuspect: true, adoption: 1 });
  await cluster.pass(60_000, 100);
  expect(registry.find(aLeaseKey("kept"))).toBeUndefined();
  expect(registry.find(aLeaseKey("unowned"))?.endpoint.state).toBe("suspect");
});

const SIGNS_OF_LIFE: [string, (plane: ControlPlane, id: string) => unknown][] = [
  ["renew", ({ replica }, id) => replica.renew([aLeaseKey(id)])],
  ["register again", ({ replica }, id) => replica.register(input(id))],
];

test.each(SIGNS_OF_LIFE)(
  "after a restart, a silent instance expires while the other instances %s",
  async (_, speak) => {
    const store = new MemoryStore();
    const clock = new FakeClock();
    const first = aControlPlane(clock, { store });
    const living = ["a", "b", "c", "d", "e"];
    for (const id of [...living, "dead"]) first.replica.register(input(id));
    clock.advance(1_500);
    await nextTurn();
    const plane = aControlPlane(clock, { store });
    expect(plane.replica.registry.instanceCount).toBe(6);
    for (let second = 0; second < 60; second++) {
      for (const id of living) speak(plane, id);
      clock.advance(1_000);
    }
    expect(plane.replica.registry.find(aLeaseKey("dead"))?.id).toBeUndefined();
    expect(plane.replica.registry.instanceCount).toBe(5);
  },
);

test.each(SIGNS_OF_LIFE)(
  "after a restart, instances that %s get their normal lease duration again",
  async (_, speak) => {
    const store = new MemoryStore();
    const clock = new FakeClock();
    await firstRun(store, clock);
    const plane = aControlPlane(clock, { store, settleAfterMs: 120_000 });
    for (let second = 0; second < 20; second++) {
      speak(plane, "a");
      if (second === 0) speak(plane, "c");
      clock.advance(1_000);
    }
    expect(plane.replica.registry.find(aLeaseKey("c"))?.id).toBeUndefined();
  },
);

test("an imported instance keeps its whole lease after a restart, and does not delay settling", () => {
  const store = new MemoryStore();
  const clock = new FakeClock();
  const metadata = new Map([["mirrored-from", "etcd:shop"]]);
  const instance = { ...input("a").instance, metadata, leaseMs: 300_000 };
  store.records = [{ instance, firstRegisteredHlc: 1_000, operatorRevision: 0, isDraining: false }];
  const { discovery, registry } = aControlPlane(clock, { store, settleAfterMs: 30_000 });
  clock.advance(30_000);
  expect(discovery.isSettled).toBe(true);
  clock.advance(269_000);
  expect(registry.records.find(aLeaseKey("a"))?.endpoint.state).toBe("healthy");
  clock.advance(10_000);
  expect(registry.records.find(aLeaseKey("a"))?.endpoint.state).not.toBe("healthy");
});

test("a crash does not apply a forgotten removal or drain to a later registration with the same id", async () => {
  const [store, clock] = [new MemoryStore(), new FakeClock()];
  const pass = async (seconds: number) => {
    for (let left = seconds; left > 0; left--) {
      clock.advance(1_000);
      await nextTurn();
    }
  };
  const { replica } = aControlPlane(clock, { store, retentionMs: 10_000 });
  const manual = aRegisterInput({
    id: "db",
    registrationId: "" as never,
    generation: 0,
    leaseMs: 300_000,
  });
  await pass(2);
  const { registrationId } = replica.register(manual).instance;
  void replica.drain(aLeaseKey("db"), 0, new AbortController().signal);
  await replica.deregister(aLeaseKey("db", registrationId));
  await pass(40);
  expect(replica.register(manual).instance.registrationId).toBe(registrationId);
  await pass(2);
  expect(store.snapshotCount).toBe(1);
  const restored = aControlPlane(clock, { store }).replica.registry.find(aLeaseKey("db"));
  expect(restored?.isDraining).toBe(false);
});

test("a crash during a compaction keeps an instance that the former journal had disowned", async () => {
  const [store, clock] = [new MemoryStore(), new FakeClock()];
  const plane = aControlPlane(clock, { store });
  const inGeneration = (generation: number) => aRegisterInput({ id: "a", generation });
  plane.replica.register(inGeneration(1));
  clock.advance(1_000);
  await nextTurn();
  const { registry } = plane.replica;
  registry.remove(registry.find(aLeaseKey("a")) as never, "expired", clock.wallMs());
  clock.advance(1_000);
  await nextTurn();
  const former = [...store.journal];
  expect(former.map(({ kind }) => kind)).toContain("disown");
  plane.replica.register(inGeneration(2));
  Object.assign(store, { isJournalLong: true });
  clock.advance(1_000);
  await nextTurn();
  store.journal = former;
  expect(aControlPlane(clock, { store }).replica.registry.instanceCount).toBe(1);
});
