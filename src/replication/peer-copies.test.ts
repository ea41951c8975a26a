import { expect, test } from "vitest";
import { aRegisterInput } from "../../test/support/control-plane/control-plane.ts";
import { aLeaseKey } from "../../test/support/registry/builders.ts";
import { aProcessState, mergeInstanceState } from "../../test/support/registry/registry.ts";
import { FakeCluster } from "../../test/support/replication/fake-cluster.ts";
import type { ControlPlane } from "../apps/control-plane/start.ts";
import { noRegistryStore } from "../registry/store/no-registry-store.ts";
import type { LoadedState, RegistryStore } from "../registry/store/registry-store.ts";
import type { RegistrationId } from "../shared/core/names.ts";
import { PeerInstanceBackup } from "./peer-copies.ts";

function aDisk(): RegistryStore {
  let saved: LoadedState = noRegistryStore.load();
  return {
    load: () => saved,
    async appendJournal(entry) {
      saved = { ...saved, journal: [...saved.journal, entry] };
    },
    close: async () => undefined,
    async writeSnapshot(records, header) {
      saved = { ...saved, header, records: [...records], journal: [] };
    },
    peerCopies: {
      async write(messages, savedAtWallMs) {
        saved = { ...saved, peerCopies: { messages: [...messages], savedAtWallMs } };
      },
    },
  };
}

/** Starts three replicas, and registers instance `a` at replica `three`. */
async function three() {
  const cluster = new FakeCluster();
  const disks = { one: aDisk(), two: aDisk(), three: aDisk() };
  const start = (id: keyof typeof disks, node = `${id} again`, store = disks[id]) =>
    cluster.replica(id, node, { store, settleAfterMs: 30_000 });
  const planes = (["one", "two", "three"] as const).map((id) => start(id, id));
  const [one, two, owner] = planes as [ControlPlane, ControlPlane, ControlPlane];
  await cluster.pass(35_000, 250);
  owner.replica.register(aRegisterInput({ id: "a", leaseMs: 300_000 }));
  await cluster.pass(5_000, 250);
  const stop = async (...stopped: ControlPlane[]) => {
    for (const plane of stopped) void plane.stop();
    await cluster.pass(1_000, 250);
  };
  return { cluster, start, stop, one, two, owner };
}

const countAt = ({ replica }: ControlPlane) => replica.registry.instanceCount;

test.each([
  ["a minute", 60_000],
  ["a night", 30_000_000],
])(
  "after a full outage of %s, the restarted replicas serve the instances of a replica that stays down",
  async (_, ms) => {
    const { cluster, start, stop, one, two, owner } = await three();
    await stop(one, two, owner);
    cluster.refused.add("three:7400");
    cluster.clock.advance(ms);
    const again = [start("one"), start("two")];
    await cluster.pass(4_000, 250);
    expect(again.map(countAt)).toEqual([1, 1]);
    await cluster.pass(120_000, 250);
    expect(again.map(countAt)).toEqual([1, 1]);
    expect(again[0]?.admin.cluster()?.members).toMatchObject([
      { id: "one" },
      { id: "three", state: "dead" },
      { id: "two", state: "alive", clockOffsetMs: expect.closeTo(0, -2) },
    ]);
  },
);

test("after a full restart, an owner that lost its disk recovers its instances from its peers", async () => {
  const { cluster, start, stop, one, two, owner } = await three();
  await stop(one, two, owner);
  const again = [start("one"), start("two"), start("three", "new", aDisk())];
  await cluster.pass(8_000, 250);
  expect(again.map(countAt)).toEqual([1, 1, 1]);
});

test.each([
  ["a minute", 60_000, 1],
  ["hours, whose ends are forgotten", 8_000_000, 0],
])(
  "a replica that restarts without NATS restores its peers' instances only after a short downtime (%s)",
  async (_, ms, count) => {
    const { cluster, start, stop, one } = await three();
    await stop(one);
    cluster.clock.wallStepMs = ms;
    const again = start("one");
    cluster.network.disconnect("one again");
    await cluster.pass(12_000, 250);
    expect(countAt(again)).toBe(count);
  },
);

test("a restarted replica never serves an instance that was deregistered during the replica's downtime", async () => {
  const { cluster, start, stop, one, owner } = await three();
  await stop(one);
  await owner.replica.deregister(aLeaseKey("a"));
  const again = start("one");
  const counts = new Set<number>();
  for (let i = 0; i < 100; i++) {
    await cluster.pass(100, 100);
    counts.add(countAt(again));
  }
  expect([...counts]).toEqual([0]);
});

test("in a small mesh, one slow snapshot write does not delay later changes", async () => {
  const cluster = new FakeCluster();
  const disk = aDisk();
  let delayMs = 5_000;
  const slow = () => new Promise<void>((resolve) => cluster.clock.after(delayMs, resolve));
  const store: RegistryStore = {
    ...disk,
    writeSnapshot: (...args) => disk.writeSnapshot(...args).then(slow),
    peerCopies: { write: async (...args) => disk.peerCopies?.write(...args).then(slow) },
  };
  const [one, two] = [cluster.replica("one", "one", { store }), cluster.replica("two")];
  await cluster.pass(8_000, 250);
  delayMs = 0;
  await cluster.pass(6_000, 250);
  one.replica.register(aRegisterInput({ id: "a" }));
  two.replica.register(aRegisterInput({ id: "b" }));
  await cluster.pass(5_000, 250);
  const { journal } = disk.load();
  expect(journal.map(({ kind }) => kind).sort()).toEqual(["copies", "register"]);
});

test("an instance that registers again after a deregistration at another replica survives its owner's restart", async () => {
  const { cluster, start, stop, one, owner } = await three();
  const manual = aRegisterInput({
    id: "m",
    leaseMs: 300_000,
    registrationId: "" as RegistrationId,
  });
  const { id, registrationId } = owner.replica.register(manual).instance;
  await cluster.pass(1_000, 250);
  cluster.network.disconnect("three");
  await one.registry.deregister([aLeaseKey(id, registrationId)]);
  await cluster.pass(1_000, 250);
  owner.replica.register(manual);
  await stop(owner);
  const again = start("three");
  await cluster.pass(5_000, 250);
  expect([one, again].map(countAt)).toEqual([2, 2]);
});

test("a replica that starts while its peers are down serves no lists for 30 s", async () => {
  const { cluster, start, stop, one, two, owner } = await three();
  await stop(one, two, owner);
  for (const id of ["two", "three"]) cluster.refused.add(`${id}:7400`);
  const { discovery } = start("one");
  await cluster.pass(25_000, 250);
  expect(discovery.awaitsPeers).toBe(true);
  await cluster.pass(6_000, 250);
  expect(discovery.awaitsPeers).toBe(false);
});

test("saved copies are merged while they are decoded, so that a nearly full heap needs no second registry", () => {
  const events: string[] = [];
  const decode = ([index]: Uint8Array) => {
    events.push(`decode ${index}`);
    const entry = { service: "default/orders", id: `${index}`, state: [aProcessState()] };
    return { type: "changes", entries: [entry] };
  };
  const merge = ({ id }: { id: string }) => ({ isNews: events.push(`merge ${id}`) === 0 });
  const options = {
    codec: { decode },
    replicator: { incoming: { merge } },
    registry: { replicaId: "one", records: { retentionMs: 60_000, stateOf: () => [] } },
    clock: { wallMs: () => 0 },
  };
  const peerCopies = { savedAtWallMs: 0, messages: [Uint8Array.of(0), Uint8Array.of(1)] };
  new PeerInstanceBackup(options as never, { peerCopies, journal: [] }).restore([], false);
  expect(events.slice(-4)).toEqual(["decode 0", "merge 0", "decode 1", "merge 1"]);
});

test("a saved copy does not replace the live process of an id that has had too many processes to remember", async () => {
  const { cluster, start, stop, one, two, owner } = await three();
  await stop(one, two, owner);
  // A wrong clock has dated these processes before the saved one, whose end is no longer among them.
  const processes = Array.from({ length: 10 }, (_, i) =>
    aProcessState({ id: "a", registrationId: `p${i}` as RegistrationId }, { firstHlc: 1_000 - i }),
  );
  mergeInstanceState(start("two", "new", aDisk()).replica.registry, ...processes);
  const { registry } = start("one").replica;
  await cluster.pass(8_000, 250);
  const served = registry.find(aLeaseKey("a"));
  expect(served?.instance.registrationId).toBe("p0");
});
