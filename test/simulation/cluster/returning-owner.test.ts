import { expect, test } from "vitest";
import type { ControlPlane } from "../../../src/apps/control-plane/start.ts";
import type { LeaseKey } from "../../../src/registry/core/registry.ts";
import { aRegisterInput } from "../../support/control-plane/control-plane.ts";
import { aLeaseKey } from "../../support/registry/builders.ts";
import { FakeCluster } from "../../support/replication/fake-cluster.ts";

/** Builds a cluster with a client attached to `one`, and then partitions `one` from the other replicas. */
async function cutOff() {
  const cluster = new FakeCluster();
  const [one, two, three] = [
    cluster.replica("one"),
    cluster.replica("two"),
    cluster.replica("three"),
  ];
  await cluster.pass(3_000);
  const notices: string[] = [];
  const session = one.replica.attach("client", {
    notice: (_, kind) => void notices.push(kind),
    drain() {},
    end() {},
  });
  session.register(aRegisterInput({ id: "a", generation: 1 }));
  session.flush();
  await cluster.pass(50);
  cluster.network.partition(["one"], ["two", "three"]);
  const heal = async () => {
    cluster.network.calm();
    await cluster.pass(5_000);
  };
  return { cluster, one, two, three, session, notices, heal };
}

function views(...planes: readonly ControlPlane[]): Set<string> {
  return new Set(
    planes.map(({ replica }) => {
      const record = replica.registry.find(aLeaseKey("a"));
      if (record === undefined) return "gone";
      const owner = record.isOwn ? replica.replicaId : record.group.ownerId;
      return `${record.instance.generation}+${record.adoption}@${owner}`;
    }),
  );
}

function recordAt({ replica }: ControlPlane) {
  const record = replica.registry.find(aLeaseKey("a"));
  if (record === undefined) throw new Error("there is no instance a");
  return record;
}

test("a client is asked to register again when another replica has wrongly adopted its instance", async () => {
  const { cluster, one, two, three, session, notices, heal } = await cutOff();
  const { registry } = two.replica;
  registry.adopt(recordAt(two), registry.unowned.group, cluster.clock.nowMs());
  two.replica.publish();
  await heal();
  expect(notices).toEqual(["reattach"]);
  expect(views(one, two, three)).toEqual(new Set(["1+1@two"]));
  session.register(aRegisterInput({ id: "a", generation: 2 }));
  session.flush();
  await cluster.pass(1_000);
  expect(views(one, two, three)).toEqual(new Set(["2+1@one"]));
  await cluster.pass(5_000);
  expect(notices).toEqual(["reattach"]);
});

test("a registration that another replica expired survives if its owner is still in contact with the client", async () => {
  const { cluster, one, two, three, notices, heal } = await cutOff();
  two.replica.registry.remove(recordAt(two), "expired", cluster.clock.wallMs());
  two.replica.publish();
  await heal();
  expect(notices).toEqual([]);
  expect(views(one, two, three)).toEqual(new Set(["1+1@one"]));
});

test("a replica that reaches an instance's owner ignores an expiry that another replica guessed", async () => {
  const { cluster, one, two, three } = await cutOff();
  cluster.network.calm();
  cluster.network.partition(["one"], ["two"]);
  await cluster.pass(3_000);
  const { registry } = two.replica;
  registry.adopt(recordAt(two), registry.unowned.group, cluster.clock.nowMs());
  registry.remove(recordAt(two), "expired", cluster.clock.wallMs());
  two.replica.publish();
  await cluster.pass(1_000);
  expect(views(one, three)).toEqual(new Set(["1+0@one"]));
});

test("a silent client is asked to register again when another replica has expired its registration", async () => {
  const { cluster, one, two, three, session, notices, heal } = await cutOff();
  await cluster.pass(16_000, 100);
  const { registry } = two.replica;
  registry.remove(recordAt(two), "expired", cluster.clock.wallMs());
  two.replica.publish();
  await heal();
  expect(notices).toEqual(["reattach"]);
  expect(views(one, two, three)).toEqual(new Set(["gone"]));
  session.register(aRegisterInput({ id: "a", generation: 2 }));
  session.flush();
  await cluster.pass(1_000);
  expect(views(one, two, three)).toEqual(new Set(["2+0@one"]));
});

test("a client that has already moved to another replica is not asked to reattach", async () => {
  const { cluster, one, two, three, notices, heal } = await cutOff();
  two.replica.register(aRegisterInput({ id: "a", generation: 2 }));
  await cluster.pass(100);
  await heal();
  expect(notices).toEqual([]);
  expect(views(one, two, three)).toEqual(new Set(["2+0@two"]));
});

test("a dead replica's last changes are propagated by the replicas that received them", async () => {
  const { cluster, one, two, three, notices, heal } = await cutOff();
  await three.replica.deregister(aLeaseKey("a"));
  await cluster.pass(100);
  cluster.network.disconnect("three");
  expect([views(one), views(two)]).toEqual([new Set(["1+0@one"]), new Set(["gone"])]);
  await heal();
  expect(views(one, two)).toEqual(new Set(["gone"]));
  expect(notices).toEqual(["evicted"]);
});

test("a deregistration reaches a peer that missed it, even if the original replica has lost its state", async () => {
  const { cluster, one, two, three } = await cutOff();
  cluster.network.calm();
  await cluster.pass(2_000);
  cluster.network.cut(["one"], ["three"]);
  await one.replica.deregister(aLeaseKey("a"));
  await cluster.pass(100);
  expect([views(two), views(three)]).toEqual([new Set(["gone"]), new Set(["1+0@one"])]);
  cluster.network.calm();
  const again = cluster.replica("one");
  await cluster.pass(10_000);
  expect(views(again, two, three)).toEqual(new Set(["gone"]));
});

test("an outdated registration that a replica restores from an old disk is removed", async () => {
  const cluster = new FakeCluster();
  const one = cluster.replica("one");
  const two = cluster.replica("two");
  await cluster.pass(3_000);
  const port = { name: "http", port: 8081, protocol: "http1" } as const;
  const a = { id: "a", address: { kind: "ip", value: "10.0.0.1" }, ports: [port] } as const;
  const register = (at: ControlPlane, generation: number) =>
    at.replica.register(aRegisterInput({ ...a, generation }));
  register(one, 2);
  one.replica.register(aRegisterInput({ id: "b", address: { kind: "ip", value: "10.0.0.2" } }));
  const { registry } = one.replica;
  registry.remove(recordAt(one), "expired", cluster.clock.wallMs());
  register(one, 3);
  await cluster.pass(1_000);
  expect(views(two)).toEqual(new Set(["3+0@one"]));
  cluster.network.kill("one");
  // Simulates a restart from an old disk: the replica knows only generation 2, not its expiry or generation 3.
  const again = cluster.replica("one", "again");
  register(again, 2);
  cluster.refused.add("10.0.0.1:8081");
  await cluster.pass(150_000, 100);
  expect(views(again, two)).toEqual(new Set(["gone"]));
});

const goodbyeSession = (replica: ControlPlane["replica"]) =>
  replica.attach("client", { notice() {}, drain() {}, end() {} });

type Goodbye = (to: ControlPlane, lease: LeaseKey) => Promise<unknown>;

const GOODBYES: readonly [string, Goodbye][] = [
  ["in a session", ({ replica }, lease) => goodbyeSession(replica).deregister([lease])],
  ["in a call", ({ replica }, lease) => replica.deregister(lease).catch((error) => error.reason)],
];

test.each(GOODBYES)(
  "a deregistration %s at a replica that never saw the registration removes it everywhere",
  async (_, goodbye) => {
    const cluster = new FakeCluster();
    const [one, two] = [cluster.replica("one"), cluster.replica("two")];
    await cluster.pass(3_000);
    // On `two`, the id `a` is unused and the id `b` is held by an earlier process.
    two.replica.register(aRegisterInput({ id: "b", registrationId: "rb1" as never }));
    await cluster.pass(100);
    cluster.network.partition(["one"], ["two"]);
    one.replica.register(aRegisterInput({ id: "a", registrationId: "ra" as never }));
    one.replica.register(aRegisterInput({ id: "b", registrationId: "rb2" as never }));
    await goodbye(two, { ...aLeaseKey("a"), registrationId: "ra" as never });
    await goodbye(two, { ...aLeaseKey("b"), registrationId: "rb2" as never });
    cluster.network.calm();
    await cluster.pass(5_000);
    expect(views(one, two)).toEqual(new Set(["gone"]));
    for (const { replica } of [one, two]) {
      expect(replica.registry.find(aLeaseKey("b"))?.instance.registrationId).not.toBe("rb2");
    }
  },
);
