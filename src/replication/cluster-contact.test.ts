import { expect, test } from "vitest";
import { aRegisterInput } from "../../test/support/control-plane/control-plane.ts";
import { aLeaseKey } from "../../test/support/registry/builders.ts";
import { FakeCluster } from "../../test/support/replication/fake-cluster.ts";
import type { ControlPlane } from "../apps/control-plane/start.ts";
import { noRegistryStore } from "../registry/store/no-registry-store.ts";
import type { RegistryStore } from "../registry/store/registry-store.ts";
import { NO_METADATA } from "../shared/core/instance.ts";
import type { RegistrationId } from "../shared/core/names.ts";
import { serviceKey } from "../shared/core/names.ts";

const SINK = { notice() {}, drain() {}, end() {} };

async function three() {
  const cluster = new FakeCluster();
  const [one, two] = [cluster.replica("one"), cluster.replica("two")];
  const third = cluster.replica("three");
  await cluster.pass(10_000, 100);
  return { cluster, network: cluster.network, one, two, third };
}

function attach({ replica }: ControlPlane) {
  const session = replica.attach("client", SINK);
  const record = session.register(aRegisterInput({ id: "a" }));
  session.flush();
  replica.isAnnounced(record);
  return () => [session.isShared, replica.isAnnounced(record)];
}

test("an instance counts as replicated once the other replicas have confirmed it", async () => {
  const { cluster, one } = await three();
  const isAnnounced = attach(one);
  expect(isAnnounced()).toEqual([false, false]);
  await cluster.pass(2_000);
  expect(isAnnounced()).toEqual([true, true]);
});

test("during a NATS outage, a new registration is not reported as having reached other replicas [full]", async () => {
  const { cluster, network, one } = await three();
  network.outage();
  await cluster.pass(1_000, 100);
  const isAnnounced = attach(one);
  await cluster.pass(600_000, 1_000);
  expect(isAnnounced()).toEqual([false, false]);
  network.restore();
  await cluster.pass(5_000, 100);
  expect(isAnnounced()).toEqual([true, true]);
});

test("a wall clock jump does not make an unreplicated instance count as replicated", async () => {
  const { cluster, network, one } = await three();
  network.cut(["one"], ["two", "three"]);
  const isAnnounced = attach(one);
  expect(isAnnounced()).toEqual([false, false]);
  cluster.clock.wallStepMs = 600_000;
  await cluster.pass(3_000, 100);
  expect(isAnnounced()).toEqual([false, false]);
});

test("a new replica returns NOT_SYNCED for an unknown service until it reaches a peer or JetStream", async () => {
  const cluster = new FakeCluster();
  const leadership = { leader: "", term: () => undefined, close: async () => undefined };
  const { replica } = cluster.replica("one", "one", {}, leadership);
  const resolve = () => replica.resolve(serviceKey("default", "elsewhere"));
  await cluster.pass(10_000, 100);
  expect(resolve).toThrow(expect.objectContaining({ code: "NOT_SYNCED" }));
  leadership.leader = "one";
  await cluster.pass(2_000, 100);
  expect(resolve).toThrow(expect.objectContaining({ code: "SERVICE_NOT_FOUND" }));
});

test.each([
  ["may be cut off is waited for until it has sent its clients away", false],
  ["refuses connections is not waited for", true],
])("when confirming that a registration is replicated, a peer that %s", async (_, isClosed) => {
  const { cluster, network, one } = await three();
  network.kill("three");
  if (isClosed) cluster.refused.add("three:7400");
  const isAnnounced = attach(one);
  await cluster.pass(20_000, 100);
  expect(isAnnounced()).toEqual([isClosed, isClosed]);
  await cluster.pass(12_000, 100);
  expect(isAnnounced()).toEqual([true, true]);
});

test("after a reconnect, a peer's old report of a partition does not end the wait for that peer", async () => {
  const { cluster, network, one } = await three();
  network.cut(["one"], ["three"]);
  await cluster.pass(35_000, 100);
  // The last heartbeat of `three` reports 35 s without `one`. Its reports of the restored link are lost.
  network.calm();
  network.cut(["three"], ["one", "two"]);
  await cluster.pass(3_000, 100);
  network.cut(["one", "two"], ["three"]);
  await cluster.pass(3_300, 100);
  network.disconnect("one");
  network.connect("one");
  const isAnnounced = attach(one);
  await cluster.pass(4_000, 100);
  expect(isAnnounced()).toEqual([false, false]);
  await cluster.pass(28_000, 100);
  expect(isAnnounced()).toEqual([true, true]);
});

test("a replica does not take the time for which it was cut off for the absence of a peer", async () => {
  const { cluster, network, one } = await three();
  network.partition(["one"], ["two", "three"]);
  await cluster.pass(40_000, 250);
  network.calm();
  network.partition(["one"], ["three"]);
  const isAnnounced = attach(one);
  await cluster.pass(15_000, 250);
  expect(isAnnounced()).toEqual([false, false]);
  await cluster.pass(20_000, 250);
  expect(isAnnounced()).toEqual([true, true]);
});

test("a new replica waits for a silent replica that it knows only from a peer's heartbeats", async () => {
  const { cluster, network } = await three();
  network.disconnect("three");
  await cluster.pass(6_000, 250);
  const isAnnounced = attach(cluster.replica("four"));
  await cluster.pass(15_000, 250);
  expect(isAnnounced()).toEqual([false, false]);
  await cluster.pass(12_000, 250);
  expect(isAnnounced()).toEqual([true, true]);
});

test("a replica that receives heartbeats but cannot send them counts as cut off", async () => {
  const { cluster, network, one, two } = await three();
  network.cut(["one"], ["two", "three"]);
  await cluster.pass(20_000, 100);
  expect([one.contact.isCutOff, two.contact.isCutOff]).toEqual([true, false]);
});

test("a partitioned replica returns NOT_SYNCED instead of a not-found error", async () => {
  const { cluster, network, one, two } = await three();
  network.disconnect("one");
  await cluster.pass(20_000, 100);
  const key = serviceKey("default", "elsewhere");
  const list = ({ replica }: ControlPlane) =>
    replica.listInstances(key, NO_METADATA, { size: 1, token: "" });
  const code = (code: string) => expect.objectContaining({ code });
  expect(() => list(one)).toThrow(code("NOT_SYNCED"));
  expect(() => one.replica.resolve(key)).toThrow(code("NOT_SYNCED"));
  await expect(one.replica.evict(aLeaseKey("a"))).rejects.toEqual(code("NOT_SYNCED"));
  expect(() => list(two)).toThrow(code("SERVICE_NOT_FOUND"));
});

test.each([
  ["is believed while a replica is not heard", true],
  ["gains a minute at most while all are heard", false],
])("a registration time of one hour ago, claimed in a lease token, %s", async (_, isCut) => {
  const cluster = new FakeCluster();
  const one = cluster.replica("one");
  cluster.replica("two");
  if (isCut) cluster.network.outage();
  await cluster.pass(10_000, 100);
  const claimedMs = Math.floor(cluster.clock.wallMs() - 3_600_000);
  const input = { ...aRegisterInput({ id: "a" }), firstRegisteredHlc: 1_024 * claimedMs };
  const ageMs = cluster.clock.wallMs() - one.replica.register(input).firstRegisteredHlc / 1_024;
  expect(Math.round(ageMs / 60_000)).toBe(isCut ? 60 : 1);
});

/** Creates a fake store that keeps the last snapshot. */
function aDisk(): RegistryStore {
  let saved = noRegistryStore.load();
  return {
    load: () => saved,
    appendJournal: async () => undefined,
    close: async () => undefined,
    async writeSnapshot(records, header) {
      saved = { ...saved, header, records: [...records] };
    },
  };
}

test.each([
  ["knew others is cut off while it hears none of them", ["two", "three"], true],
  ["was alone goes on", [], false],
])("a restarted replica that %s", async (_, others, isCutOff) => {
  const [cluster, store] = [new FakeCluster(), aDisk()];
  cluster.replica("one", "one", { store });
  for (const id of others) cluster.replica(id);
  await cluster.pass(10_000, 100);
  cluster.network.kill("one");
  cluster.network.partition(["again"], others);
  const again = cluster.replica("one", "again", { store });
  await cluster.pass(60_000, 250);
  expect([again.contact.isCutOff, again.discovery.isSettled]).toEqual([isCutOff, !isCutOff]);
});

test.each([
  ["stays away is not missed", true, "left"],
  ["runs again without being heard is missed, and shown as dead", false, "dead"],
])("a replica that shut down cleanly and %s", async (_, isClosed, state) => {
  const { cluster, one, two } = await three();
  if (isClosed) cluster.refused.add("one:7400");
  void one.stop();
  await cluster.pass(30_000, 100);
  expect(two.contact.hearsAll).toBe(isClosed);
  expect(two.admin.cluster()?.members).toContainEqual(
    expect.objectContaining({ id: "one", state }),
  );
});

test("an instance registered under a clock that runs ahead can still be replaced by a newer process", async () => {
  const { cluster, one, two } = await three();
  one.replica.registry.hlc.advance(1_024 * Math.floor(cluster.clock.wallMs() + 3_600_000));
  const isAnnounced = attach(one);
  await cluster.pass(2_000, 100);
  expect([isAnnounced(), two.replica.registry.instanceCount]).toEqual([[true, true], 1]);
  two.replica.register(aRegisterInput({ id: "a", registrationId: "next" as RegistrationId }));
  one.replica.register(aRegisterInput({ id: "b" }));
  await cluster.pass(500);
  const ids = (plane: ControlPlane) => ["a", "b"].map((id) => listedProcess(plane, id));
  expect([ids(one), ids(two)]).toEqual([
    ["next", "r1"],
    ["next", "r1"],
  ]);
});

/** Registers a process that supersedes the one of `attach`, and is dated an hour ahead. */
function registerFutureSuccessor({ clock }: FakeCluster, { replica }: ControlPlane): void {
  replica.registry.hlc.advance(1_024 * Math.floor(clock.wallMs() + 3_600_000));
  replica.register(aRegisterInput({ id: "a", registrationId: "next" as RegistrationId }));
}

async function passUntil(cluster: FakeCluster, isDone: () => boolean): Promise<void> {
  for (let passedMs = 0; passedMs < 8_000 && !isDone(); passedMs += 50) await cluster.pass(50, 50);
  expect(isDone()).toBe(true);
}

function listedProcess({ replica }: ControlPlane, id = "a"): string | undefined {
  return replica.registry.find({ ...aLeaseKey(id), registrationId: "" })?.instance.registrationId;
}

test("a future-dated successor replaces a process at every replica before that process counts as replicated", async () => {
  const { cluster, one, two, third } = await three();
  registerFutureSuccessor(cluster, two);
  const isAnnounced = attach(one);
  expect([listedProcess(one), isAnnounced()]).toEqual(["r1", [false, false]]);
  await passUntil(cluster, () => isAnnounced().includes(true));
  expect([one, two, third].map((plane) => listedProcess(plane))).toEqual(["next", "next", "next"]);
});

test("a new replica lists a future-dated instance when it reports that it is in sync", async () => {
  const { cluster, two } = await three();
  registerFutureSuccessor(cluster, two);
  const four = cluster.replica("four");
  await passUntil(cluster, () => four.admin.cluster()?.isSynced === true);
  expect(listedProcess(four)).toBe("next");
});

test("a replica that gets a future-dated successor in a peer's list has applied it when it confirms the former process", async () => {
  const { cluster, network, one, two, third } = await three();
  cluster.replica("four");
  await cluster.pass(30_000, 500);
  network.cut(["one", "two", "four"], ["three"]);
  const isAnnounced = attach(one);
  await cluster.pass(6_000, 100);
  // Replica three gets the registration only from two, together with a successor that one does not hear of.
  network.calm();
  network.cut(["two"], ["one", "four"]);
  network.cut(["one", "four"], ["three"]);
  registerFutureSuccessor(cluster, two);
  await passUntil(cluster, () => isAnnounced().includes(true));
  expect(listedProcess(third)).toBe("next");
});
