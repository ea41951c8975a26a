import { expect, test } from "vitest";
import type { ControlPlane } from "../../../src/apps/control-plane/start.ts";
import { aRegisterInput, TestAgent } from "../../support/control-plane/control-plane.ts";
import type { FakeBusNetwork } from "../../support/replication/fake-bus-network.ts";
import { FakeCluster } from "../../support/replication/fake-cluster.ts";

function isTold(agent: TestAgent, id: string): boolean {
  return agent.updateLines.join(" ").includes(`+${id}:`);
}

/** Returns the updates that the agent received, up to and including the first settled update. */
function toldForGood({ updates, updateLines: told }: TestAgent): string {
  return told.slice(0, updates.findIndex(({ settled }) => settled) + 1).join(" ");
}

/** Attaches a client to the replica, and registers the instance `a`. */
function attach({ replica }: ControlPlane, generation: number): void {
  const session = replica.attach("client", { notice() {}, drain() {}, end() {} });
  session.register(aRegisterInput({ id: "a", generation }));
  session.flush();
}

/** Restores the links between two replicas in both directions. */
function join(network: FakeBusNetwork, a: string, b: string): void {
  network.link(a, b).isCut = false;
  network.link(b, a).isCut = false;
}

test("an agent that moves to a lagging replica keeps an instance that it received before replication", async () => {
  const cluster = new FakeCluster();
  cluster.network.everyLink({ delayMs: [0, 0] });
  const one = cluster.replica("one");
  const two = cluster.replica("two");
  await cluster.pass(3_000);
  const agent = new TestAgent(one, "agent-1").watch();
  one.replica.register(aRegisterInput({ id: "a", registrationId: "r-a" as never }));
  cluster.clock.advance(0.1);
  // The registration of `b` follows `a` so closely that it is batched. The deregistration then sends `b` to agents
  // immediately.
  one.replica.register(aRegisterInput({ id: "b", registrationId: "r-b" as never }));
  const lease = { service: "default/orders", instanceId: "a", registrationId: "r-a" } as never;
  await one.replica.deregister(lease);
  expect(agent.updateLines.at(-1)).toContain("+b:");
  // For a short time, `two` receives no further messages from `one`.
  cluster.network.link("one", "two").isCut = true;
  await cluster.pass(100);
  const moved = new TestAgent(two, "agent-1", true, agent.updates.at(-1)?.positions).watch();
  await cluster.pass(100);
  cluster.network.calm();
  for (let i = 0; i < 5; i++) {
    await cluster.pass(1_000);
    moved.ack();
  }
  expect(toldForGood(moved)).toContain("+b:");
});

test("a replica keeps an instance when it learns of the registration and an owner change at the same time", async () => {
  const cluster = new FakeCluster();
  const { network } = cluster;
  const one = cluster.replica("one");
  const two = cluster.replica("two");
  const three = cluster.replica("three");
  await cluster.pass(15_000, 100);
  network.partition(["one"], ["two"]);
  network.partition(["three"], ["one", "two"]);
  const agent = new TestAgent(one, "agent-1").watch();
  attach(one, 1);
  expect(isTold(agent, "a")).toBe(true);
  const seen = agent.updates.at(-1)?.positions;
  attach(two, 2);
  join(network, "one", "two");
  await cluster.pass(3_000);
  join(network, "one", "three");
  await cluster.pass(3_000);
  const moved = new TestAgent(three, "agent-1", true, seen).watch();
  await cluster.pass(3_000);
  moved.ack();
  expect(isTold(moved, "a")).toBe(true);
  network.calm();
  await cluster.pass(5_000);
  moved.ack();
  expect(isTold(moved, "a")).toBe(true);
  expect(moved.updates.at(-1)).toMatchObject({ settled: true });
});

test("a replica that starts without its peers does not remove endpoints that an agent got from another replica", async () => {
  const cluster = new FakeCluster();
  const { network } = cluster;
  const one = cluster.replica("one");
  await cluster.pass(15_000, 100);
  const agent = new TestAgent(one, "agent-1").watch();
  one.replica.register(aRegisterInput({ id: "a" }));
  await cluster.pass(100);
  network.outage();
  const two = cluster.replica("two");
  await cluster.pass(60_000, 100);
  const moved = new TestAgent(two, "agent-1", true, agent.updates.at(-1)?.positions).watch();
  await cluster.pass(3_000);
  moved.ack();
  await cluster.pass(60_000, 100);
  expect(moved.updates.map(({ settled }) => settled)).toEqual([false]);
  // The agent was told to reconnect elsewhere, but found no better replica and returns.
  const back = new TestAgent(two, "agent-1", true, agent.updates.at(-1)?.positions).watch();
  network.restore();
  await cluster.pass(5_000);
  back.ack();
  expect(isTold(back, "a")).toBe(true);
  expect(back.updates.at(-1)).toMatchObject({ settled: true });
});

test("a replica marks its updates as not settled while it cannot fetch the changes that it missed", async () => {
  const cluster = new FakeCluster();
  const { network } = cluster;
  const one = cluster.replica("one");
  const two = cluster.replica("two");
  await cluster.pass(15_000, 100);
  network.partition(["one"], ["two"]);
  const agent = new TestAgent(one, "agent-1").watch();
  one.replica.register(aRegisterInput({ id: "a" }));
  await cluster.pass(100);
  // `two` receives from `one` again, but its requests still do not reach `one`.
  network.link("one", "two").isCut = false;
  const moved = new TestAgent(two, "agent-1", true, agent.updates.at(-1)?.positions).watch();
  await cluster.pass(3_000);
  moved.ack();
  await cluster.pass(100_000, 100);
  expect(moved.updates.map(({ settled }) => settled)).toEqual([false]);
  network.calm();
  await cluster.pass(40_000, 100);
  const back = new TestAgent(two, "agent-1", true, agent.updates.at(-1)?.positions).watch();
  await cluster.pass(100);
  expect(isTold(back, "a")).toBe(true);
  expect(back.updates.at(-1)).toMatchObject({ settled: true });
});

test("a partitioned replica sends no settled update until it has received the changes it missed", async () => {
  const cluster = new FakeCluster();
  const { network } = cluster;
  const one = cluster.replica("one");
  const two = cluster.replica("two");
  cluster.replica("three");
  await cluster.pass(15_000, 100);
  network.partition(["one", "three"], ["two"]);
  await cluster.pass(15_000, 100);
  one.replica.register(aRegisterInput({ id: "a" }));
  // A newly started agent has no positions from earlier updates.
  const agent = new TestAgent(two, "agent-1").watch();
  await cluster.pass(5_000, 100);
  agent.ack();
  expect(agent.updates.map(({ settled }) => settled)).not.toContain(true);
  network.calm();
  await cluster.pass(5_000, 100);
  agent.ack();
  expect(isTold(agent, "a")).toBe(true);
  expect(agent.updates.at(-1)).toMatchObject({ settled: true });
});

test("a replica does not count as caught up after copying incomplete records from a peer", async () => {
  const cluster = new FakeCluster();
  const { network } = cluster;
  const one = cluster.replica("one");
  const two = cluster.replica("two");
  cluster.replica("three");
  const four = cluster.replica("four");
  cluster.replica("five");
  await cluster.pass(15_000, 100);
  network.partition(["two"], ["one", "three"]);
  network.partition(["four", "five"], ["one", "two", "three"]);
  const agent = new TestAgent(one, "agent-1").watch();
  attach(one, 1);
  const seen = agent.updates.at(-1)?.positions;
  attach(two, 2);
  join(network, "one", "two");
  await cluster.pass(3_000);
  // Replica `three` knows that the instance left `one`, but not where it went. Replica `four` cannot reach `one` or
  // `two`, so it copies this state from `three`.
  join(network, "three", "four");
  join(network, "three", "five");
  const moved = new TestAgent(four, "agent-1", true, seen).watch();
  for (let i = 0; i < 15; i++) {
    await cluster.pass(1_000);
    moved.ack();
  }
  network.calm();
  await cluster.pass(10_000);
  expect(toldForGood(moved)).toContain("+a:");
});

test("a partitioned replica tells agents when an unchanged instance registers again", async () => {
  const cluster = new FakeCluster();
  const one = cluster.replica("one");
  cluster.replica("two");
  await cluster.pass(5_000, 100);
  const agent = new TestAgent(one, "agent-1", false).watch();
  const generations = () =>
    agent.updates.flatMap(({ upserts }) => upserts.map((a) => a.contentVersion?.[0]));
  attach(one, 1);
  await cluster.pass(100);
  attach(one, 2);
  await cluster.pass(100);
  expect(generations()).toHaveLength(1);
  cluster.network.partition(["one"], ["two"]);
  await cluster.pass(7_000, 100);
  attach(one, 3);
  await cluster.pass(100);
  expect(generations().slice(1)).toEqual([3]);
});
