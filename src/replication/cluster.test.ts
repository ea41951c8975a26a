import { expect, test } from "vitest";
import { aRegisterInput, TestAgent } from "../../test/support/control-plane/control-plane.ts";
import { aLeaseKey } from "../../test/support/registry/builders.ts";
import { FakeCluster } from "../../test/support/replication/fake-cluster.ts";
import { aHeartbeat } from "../../test/support/replication/replication.ts";
import type { ControlPlane } from "../apps/control-plane/start.ts";
import type { ServiceKey } from "../shared/core/names.ts";
import { ClusterSubjects } from "../shared/nats/core/subjects.ts";
import { ReplicationWire } from "./wire/replication.ts";

function two() {
  const cluster = new FakeCluster();
  const pass = (ms: number) => cluster.pass(ms);
  const { network } = cluster;
  return { cluster, network, pass, one: cluster.replica("one"), other: cluster.replica("two") };
}

const PROBE_ADDRESS = { kind: "ip", value: "10.0.0.1" } as const;

function statesAt(plane: ControlPlane): string[] {
  return plane.replica
    .resolve("default/orders" as ServiceKey)
    .endpoints()
    .map(({ id, state }) => `${id}:${state}`)
    .sort();
}

test("an agent receives the registration, health change and removal of an instance at another replica", async () => {
  const { pass, one, other } = two();
  await pass(3_000);
  const agent = new TestAgent(other, "agent-1").watch();
  const session = one.replica.attach("client", { notice() {}, drain() {}, end() {} });
  const { instance } = session.register(aRegisterInput({ id: "a" }));
  session.flush();
  await pass(50);
  agent.ack();
  session.setHealth(
    {
      service: "default/orders" as never,
      instanceId: "a" as never,
      registrationId: instance.registrationId,
    },
    "unhealthy",
  );
  session.flush();
  await pass(50);
  agent.ack();
  await one.replica.deregister({
    service: "default/orders" as never,
    instanceId: "a" as never,
    registrationId: instance.registrationId,
  });
  await pass(50);
  const changes = agent.updateLines.flatMap((line) => line.match(/[+-]a:\w+/g) ?? []);
  expect(changes).toEqual(["+a:healthy", "+a:unhealthy", "-a:deregistered"]);
});

test("an instance whose client moves to another replica is not removed when its old lease expires", async () => {
  const { pass, one, other } = two();
  await pass(3_000);
  const agent = new TestAgent(one, "agent-1").watch();
  one.replica.register(aRegisterInput({ id: "a", generation: 1 }));
  await pass(50);
  agent.ack();
  const before = agent.updateLines.length;
  const session = other.replica.attach("client", { notice() {}, drain() {}, end() {} });
  session.register(aRegisterInput({ id: "a", generation: 2 }));
  session.flush();
  for (let i = 0; i < 30; i++) {
    await pass(1_000);
    session.beat();
  }
  expect(agent.updateLines.slice(before).filter((line) => line.includes(" -a"))).toEqual([]);
  expect(one.admin.status().instanceCount).toBe(1);
});

test("a joining replica does not settle before it has its peer's instances", async () => {
  const { network, pass, one, other } = two();
  network.outage();
  one.replica.register(aRegisterInput({ id: "a" }));
  await pass(1_000);
  network.restore();
  await pass(5_000);
  expect(other.discovery.isSettled).toBe(true);
  expect(other.admin.status().instanceCount).toBe(1);
});

test("clients receive the addresses of live replicas, but not of a replica that is leaving", async () => {
  const { pass, one, other } = two();
  await pass(2_000);
  const idsToldBy = (plane: typeof one) => plane.watches.peers().map(({ replicaId }) => replicaId);
  expect(idsToldBy(one)).toEqual(["one", "two"]);
  const stopped = other.stop();
  await pass(1_500);
  await stopped;
  expect(idsToldBy(one)).toEqual(["one"]);
});

test("a replica catches up with the changes that a reconnecting agent has seen before serving that agent", async () => {
  const { network, pass, one, other } = two();
  await pass(3_000);
  const first = new TestAgent(one, "agent-1").watch();
  one.replica.register(aRegisterInput({ id: "a" }));
  first.ack();
  await pass(50);
  const seen = first.updates.at(-1)?.positions ?? [];
  expect(seen.map(({ replicaId }) => replicaId).sort()).toEqual(["one", "two"]);
  network.outage();
  one.replica.register(aRegisterInput({ id: "b" }));
  await pass(20);
  first.ack();
  const ahead = first.updates.at(-1)?.positions ?? [];
  network.restore();
  const moved = new TestAgent(other, "agent-1", true, ahead).watch();
  expect(moved.updateLines).toEqual([]);
  await pass(2_000);
  expect(moved.updateLines.join()).toContain("+b:healthy");
});

test("an agent that has seen changes which no replica has still receives endpoints after a short wait", async () => {
  const { pass, other } = two();
  await pass(3_000);
  const moved = new TestAgent(other, "agent-1", true, [
    { replicaId: "one", epoch: 1e15, sequence: 7 },
  ]).watch();
  expect(moved.updateLines).toEqual([]);
  await pass(2_500);
  expect(moved.updateLines).toHaveLength(1);
});

test("when two processes have the same replica id, the older process stops", async () => {
  const { cluster, pass, one } = two();
  await pass(2_000);
  const twin = cluster.replica("one", "twin");
  await pass(3_000);
  expect(cluster.fenced).toHaveLength(1);
  expect(cluster.fenced[0]).toContain("--replica-id");
  expect(() => new TestAgent(one, "agent-1")).toThrow("shutting down");
  expect(() => new TestAgent(twin, "agent-1")).not.toThrow();
});

test("a replica that joins after a peer has died receives that peer's records from the other replicas", async () => {
  const { cluster, network, pass, one, other } = two();
  cluster.replica("three");
  await pass(3_000);
  one.replica.register(aRegisterInput({ id: "a" }));
  await pass(100);
  network.kill("one");
  await pass(20_000);
  expect(other.admin.cluster()?.members.find(({ id }) => id === "one")?.state).toBe("dead");
  const late = cluster.replica("four");
  await pass(3_000);
  expect(late.discovery.isSettled).toBe(true);
  expect(late.admin.status().instanceCount).toBe(1);
});

test("when a replica dies, the others keep its responsive instances and remove those that refuse connections", async () => {
  const { cluster, network, pass, one, other } = two();
  const third = cluster.replica("three");
  await pass(3_000);
  for (const [id, port] of [
    ["a", 8081],
    ["b", 8082],
    ["c", 8083],
  ] as const) {
    one.replica.register(
      aRegisterInput({
        id,
        address: PROBE_ADDRESS,
        ports: [{ name: "http", port, protocol: "http1" }],
      }),
    );
  }
  cluster.refused.add("10.0.0.1:8082");
  await pass(100);
  network.kill("one");
  await pass(40_000);
  expect(statesAt(other)).toEqual(["a:healthy", "b:healthy", "c:healthy"]);
  await pass(40_000);
  expect(statesAt(other)).toEqual(["a:suspect", "c:suspect"]);
  expect(statesAt(third)).toEqual(statesAt(other));
  // A client that reconnects later reclaims its registration.
  other.replica.register(aRegisterInput({ id: "a", address: PROBE_ADDRESS, generation: 2 }));
  await pass(100);
  expect(statesAt(third)).toEqual(["a:healthy", "c:suspect"]);
});

test("a replica that restarts with its clock set back raises its epoch until peers accept the epoch", async () => {
  const { cluster, network, pass, one, other } = two();
  await pass(3_000);
  one.replica.register(aRegisterInput({ id: "a" }));
  await pass(3_000);
  network.kill("one");
  cluster.clock.wallStepMs -= 3_600_000;
  await pass(2_000);
  const again = cluster.replica("one", "elsewhere");
  again.replica.register(aRegisterInput({ id: "b" }));
  await pass(2_000);
  expect(other.admin.status().instanceCount).toBe(1);
  await pass(6_000);
  expect(other.admin.status().instanceCount).toBe(2);
  expect(cluster.fenced).toEqual([]);
});

test("a replica that cannot reach a peer receives that peer's records through a third replica", async () => {
  const { cluster, network, pass, one, other } = two();
  const third = cluster.replica("three");
  await pass(3_000);
  network.partition(["one"], ["three"]);
  one.replica.register(aRegisterInput({ id: "a", registrationId: "ra" as never }));
  await cluster.pass(10_000, 100);
  expect(other.admin.status().instanceCount).toBe(1);
  expect(third.admin.status().instanceCount).toBe(1);
  await one.replica.deregister(aLeaseKey("a"));
  await cluster.pass(10_000, 100);
  expect(third.admin.status().instanceCount).toBe(0);
});

test("registrations replicate immediately after all wall clocks are set back", async () => {
  const { cluster, pass, one, other } = two();
  await pass(3_000);
  one.replica.register(aRegisterInput({ id: "a" }));
  await pass(1_000);
  cluster.clock.wallStepMs -= 1_500_000;
  await pass(3_000);
  one.replica.register(aRegisterInput({ id: "b" }));
  await pass(1_000);
  expect(other.admin.status().instanceCount).toBe(2);
});

test("a restarted replica raises its epoch above that of a short earlier run whose clock was ahead", async () => {
  const { cluster, network, pass, one, other } = two();
  await pass(3_000);
  one.replica.register(aRegisterInput({ id: "a" }));
  await pass(3_000);
  network.kill("one");
  cluster.clock.wallStepMs += 20_000;
  cluster.replica("one", "for a moment");
  await pass(60);
  network.kill("for a moment");
  cluster.clock.wallStepMs -= 20_000;
  await pass(1_000);
  cluster
    .replica("one", "again")
    .replica.register(aRegisterInput({ id: "b", address: { kind: "ip", value: "10.0.0.2" } }));
  await pass(8_000);
  expect(other.admin.status().instanceCount).toBe(2);
});

/** Attaches a client, and returns a function that counts how often it was asked to move to another replica. */
function visitor(plane: ControlPlane): () => number {
  let asked = 0;
  plane.replica.attach("client", { notice() {}, drain: () => void asked++, end() {} });
  return () => asked;
}

test("a replica redirects its clients during a long partition, but not during a brief one", async () => {
  const { cluster, network, pass, one } = two();
  cluster.replica("three");
  await pass(15_000);
  const asked = visitor(one);
  network.partition(["one"], ["two", "three"]);
  await cluster.pass(10_000, 100);
  network.calm();
  await cluster.pass(20_000, 100);
  expect(asked()).toBe(0);
  network.partition(["one"], ["two", "three"]);
  await cluster.pass(25_000, 100);
  expect(asked()).toBe(1);
});

test("an agent keeps its endpoints after moving to a partitioned replica that lacks them", async () => {
  const { cluster, network, one, other } = two();
  cluster.replica("three");
  await cluster.pass(15_000, 100);
  network.partition(["one"], ["two", "three"]);
  other.replica.register(aRegisterInput({ id: "a" }));
  const there = new TestAgent(other, "agent-1").watch();
  await cluster.pass(1_000, 100);
  const { positions } = there.updates.at(-1) ?? {};
  await cluster.pass(40_000, 1_000);
  const here = new TestAgent(one, "agent-1", true, positions ?? []).watch();
  for (let i = 0; i < 4; i++) {
    await cluster.pass(20_000, 1_000);
    here.ack();
  }
  expect(here.updates.map(({ kind, settled }) => [kind, settled])).toEqual([["pending", false]]);
  network.calm();
  await cluster.pass(20_000, 1_000);
  // Open a new stream, because the first stream was redirected.
  const back = new TestAgent(one, "agent-1", true, positions ?? []).watch();
  await cluster.pass(1_000, 100);
  expect(back.updates.at(-1)).toMatchObject({ settled: true });
  expect(back.updateLines.join(" ")).toContain("+a:");
});

test("all replicas ignore a heartbeat with an implausibly high epoch", async () => {
  const { cluster, network, pass, one, other } = two();
  await pass(3_000);
  const stranger = network.join("stranger");
  await pass(300);
  const codec = new ReplicationWire("test");
  const subject = new ClusterSubjects("test").of("hb", "one");
  const heartbeat = aHeartbeat("one", Number.MAX_SAFE_INTEGER);
  stranger.publish(subject, codec.encode(heartbeat));
  await pass(3_000);
  expect(cluster.fenced).toEqual([]);
  one.replica.register(aRegisterInput({ id: "a" }));
  await pass(100);
  expect(other.admin.status().instanceCount).toBe(1);
});
