import { beforeEach, describe, expect, test } from "vitest";
import { aRegisterInput, TestAgent } from "../../test/support/control-plane/control-plane.ts";
import { aLeaseKey } from "../../test/support/registry/builders.ts";
import { FakeCluster } from "../../test/support/replication/fake-cluster.ts";
import type { ControlPlane } from "../apps/control-plane/start.ts";
import type { DrainResult } from "../drains/core/drain-result.ts";
import type { LeaseResult } from "../registry/core/registry.ts";

let cluster: FakeCluster;
let planes: ControlPlane[];
let one: ControlPlane;
let two: ControlPlane;
let three: ControlPlane;

const patience = new AbortController().signal;

/** Advances the fake clock until the promise settles. */
async function during<T>(promise: Promise<T>, atMostMs = 5_000): Promise<T> {
  let isDone = false;
  const mark = () => {
    isDone = true;
  };
  promise.then(mark, mark);
  for (let ms = 0; ms < atMostMs && !isDone; ms += 10) await cluster.pass(10);
  return isDone ? promise : Promise.reject(new Error(`not done within ${atMostMs} ms`));
}

const drain = (plane: ControlPlane, deadlineMs = 10_000): Promise<DrainResult> =>
  plane.replica.drain(aLeaseKey("a"), deadlineMs, patience);

const reasons = ({ pending }: DrainResult): string[] =>
  pending.map(({ agentId, kind }) => `${agentId} ${kind}`);

const recordAt = (plane: ControlPlane, id = "a") => plane.replica.registry.find(aLeaseKey(id));

const ownersOf = (id = "a"): (string | undefined)[] =>
  planes.map((plane) => recordAt(plane, id)?.group.ownerId);

const renew = (plane: ControlPlane, ...ids: string[]): Promise<LeaseResult[]> =>
  during(Promise.resolve(plane.replica.renew(ids.map((id) => aLeaseKey(id)))));

async function passRenewing(ms: number): Promise<void> {
  for (let passed = 0; passed < ms; passed += 4_000) {
    await cluster.pass(4_000);
    await renew(one, "a");
  }
}

beforeEach(async () => {
  cluster = new FakeCluster();
  planes = ["one", "two", "three"].map((id) => cluster.replica(id));
  [one, two, three] = planes as [ControlPlane, ControlPlane, ControlPlane];
  await cluster.pass(3_000);
  one.replica.register(aRegisterInput({ id: "a", registrationId: "ra" as never }));
  two.replica.register(aRegisterInput({ id: "b", registrationId: "rb" as never }));
  await cluster.pass(50);
});

describe("a renewal at a replica that does not own the lease", () => {
  test("a renewal at another replica is forwarded to the owner, which keeps the lease", async () => {
    for (let i = 0; i < 12; i++) {
      await cluster.pass(4_000);
      expect(await renew(three, "a", "b")).toEqual(["renewed", "renewed"]);
    }
    expect(ownersOf()).toEqual(["", "one", "one"]);
    await cluster.pass(17_000);
    expect(recordAt(three)).toBeUndefined();
  });

  test("a renewal returns synchronously when the replica owns all its leases", () => {
    expect(one.replica.renew([aLeaseKey("a")])).toEqual(["renewed"]);
  });

  test("renewing a deregistered or unknown lease at another replica returns not-found", async () => {
    await one.replica.deregister(aLeaseKey("a"));
    await cluster.pass(50);
    expect(await renew(three, "a", "nobody")).toEqual(["not-found", "not-found"]);
  });

  test("a replica that receives a renewal takes over the lease if the owner is partitioned", async () => {
    cluster.network.partition(["one"], ["two", "three"]);
    expect(await renew(three, "a")).toEqual(["renewed"]);
    for (let i = 0; i < 6; i++) {
      await cluster.pass(4_000);
      await renew(three, "a");
    }
    cluster.network.calm();
    for (let i = 0; i < 3; i++) {
      await cluster.pass(4_000);
      await renew(three, "a");
    }
    expect(ownersOf()).toEqual(["three", "three", ""]);
  });

  test("a renewal at a replica that has just started fails with NOT_SYNCED", async () => {
    const fresh = cluster.replica("four");
    await expect(Promise.resolve(fresh.replica.renew([aLeaseKey("a")]))).rejects.toMatchObject({
      code: "NOT_SYNCED",
    });
  });

  test("a connected replica that does not have the lease yet forwards the renewal", async () => {
    const fresh = cluster.replica("four");
    await cluster.pass(1_200);
    const answer = Promise.resolve(fresh.replica.renew([aLeaseKey("a")]));
    expect(await during(answer)).toEqual(["renewed"]);
  });
});

describe("a drain at a replica that does not own the instance", () => {
  test("a drain at a replica other than the owner is safe immediately when no agent watches the service", async () => {
    await passRenewing(6_000);
    expect(await during(drain(two))).toMatchObject({ outcome: "safe", agentCount: 0 });
    expect(planes.map((plane) => recordAt(plane)?.isDraining)).toEqual([true, true, true]);
    expect(ownersOf()).toEqual(["", "one", "one"]);
    expect(await during(three.replica.undrain(aLeaseKey("a")))).toBe(2);
    expect(recordAt(three)?.isDraining).toBe(false);
  });

  test("a drain waits for the agents of all replicas", async () => {
    const agents = planes.map((plane, i) => new TestAgent(plane, `agent-${i}`).watch());
    for (const agent of agents) agent.ack();
    const answer = drain(two);
    await cluster.pass(300);
    for (const agent of agents) expect(agent.updateLines.at(-1)).toContain("+a:draining");
    for (const agent of agents.slice(1)) {
      agent.inFlight("a", "ra", 0);
      agent.ack();
    }
    agents[0]?.inFlight("a", "ra", 2);
    agents[0]?.ack();
    const short = await during(drain(three, 500));
    expect(reasons(short)).toEqual(["agent-0 in-flight"]);
    agents[0]?.inFlight("a", "ra", 0);
    expect(await during(answer)).toMatchObject({ outcome: "safe", agentCount: 3 });
  });

  test("a drain with a deadline of 0 still polls the other replicas", async () => {
    new TestAgent(one, "deaf").watch();
    expect(reasons(await during(drain(two, 0)))).toEqual(["deaf not-acknowledged"]);
  });

  test("a second drain ignores the request counts that another replica's agent reported during the first drain", async () => {
    const agent = new TestAgent(one, "agent").watch();
    const first = drain(three);
    await cluster.pass(50);
    agent.inFlight("a", "ra", 0);
    agent.ack();
    expect((await during(first)).outcome).toBe("safe");
    await during(three.replica.undrain(aLeaseKey("a")));
    agent.ack();
    const again = drain(three, 600);
    await cluster.pass(50);
    agent.ack();
    expect(reasons(await during(again))).toEqual(["agent in-flight"]);
  });

  test("a drain keeps waiting for an agent that reconnects to another replica", async () => {
    const agent = new TestAgent(one, "agent").watch();
    agent.ack();
    agent.session.closed(false);
    expect(reasons(await during(drain(two, 300)))).toEqual(["agent disconnected"]);
    const back = new TestAgent(three, "agent").watch();
    const answer = drain(two);
    await cluster.pass(600);
    expect(reasons(await during(drain(two, 300)))).toEqual(["agent not-acknowledged"]);
    back.inFlight("a", "ra", 0);
    back.ack();
    expect(await during(answer)).toMatchObject({ outcome: "safe", agentCount: 1 });
  });

  test("a waiting drain is not reported as safe after the instance is undrained", async () => {
    const agent = new TestAgent(two, "agent").watch();
    const answer = drain(three, 2_000);
    await cluster.pass(50);
    agent.inFlight("a", "ra", 0);
    await during(one.replica.undrain(aLeaseKey("a")));
    agent.ack();
    expect((await during(answer)).outcome).toBe("deadline");
  });

  test("a drain is safe when the instance deregisters and all agents acknowledge the removal", async () => {
    const agents = planes.map((plane, i) => new TestAgent(plane, `agent-${i}`).watch());
    const answer = drain(two);
    await cluster.pass(50);
    await one.replica.deregister(aLeaseKey("a"));
    await cluster.pass(50);
    for (const agent of agents) {
      agent.inFlight("a", "ra", 0);
      agent.ack();
    }
    expect((await during(answer)).outcome).toBe("safe");
  });
});

describe("while a replica cannot be reached", () => {
  test("a drain waits for an unreachable replica until that replica has been silent for 30 s", async () => {
    cluster.network.partition(["two"], ["one", "three"]);
    await cluster.pass(2_000);
    expect(reasons(await during(drain(one, 1_500)))).toEqual(["two replica-unreachable"]);
    await passRenewing(20_000);
    expect(reasons(await during(drain(one, 500)))).toEqual(["two replica-unreachable"]);
    await passRenewing(8_000);
    expect((await during(drain(one, 3_000))).outcome).toBe("safe");
  });

  test("a partitioned replica never reports a drain as safe", async () => {
    cluster.network.partition(["two"], ["one", "three"]);
    await cluster.pass(40_000);
    two.replica.register(aRegisterInput({ id: "a", registrationId: "rc" as never }));
    const answer = await during(drain(two, 2_000));
    expect(answer.outcome).toBe("deadline");
    expect(reasons(answer)).toContain("two replica-unreachable");
  });

  test("a drain keeps waiting for an unreachable replica while other replicas can still reach that replica", async () => {
    new TestAgent(two, "agent").watch();
    cluster.network.partition(["two"], ["one"]);
    await passRenewing(48_000);
    expect(one.admin.status().isSettled).toBe(true);
    expect(reasons(await during(drain(one, 500)))).toEqual(["two replica-unreachable"]);
  });

  test("a drain made while the owner is partitioned still applies after the owner returns", async () => {
    await passRenewing(6_000);
    cluster.network.partition(["one"], ["two", "three"]);
    await cluster.pass(1_000);
    const answer = drain(two, 2_000);
    expect(reasons(await during(answer))).toEqual(["one replica-unreachable"]);
    expect(recordAt(two)?.isDraining).toBe(true);
    expect(recordAt(one)?.isDraining).toBe(false);
    cluster.network.calm();
    await cluster.pass(5_000);
    expect(planes.map((plane) => recordAt(plane)?.isDraining)).toEqual([true, true, true]);
    expect(ownersOf()).toEqual(["", "one", "one"]);
    await during(three.replica.undrain(aLeaseKey("a")));
    expect(planes.map((plane) => recordAt(plane)?.isDraining)).toEqual([false, false, false]);
  });

  test("after a partition, the newest drain decision wins, whichever side made it", async () => {
    cluster.network.partition(["one"], ["two", "three"]);
    await during(one.replica.drain(aLeaseKey("a"), 0, patience));
    await during(one.replica.undrain(aLeaseKey("a")));
    await during(one.replica.drain(aLeaseKey("a"), 0, patience));
    await during(drain(two, 0));
    await during(two.replica.undrain(aLeaseKey("a")));
    cluster.network.calm();
    await cluster.pass(5_000);
    expect(planes.map((plane) => recordAt(plane)?.isDraining)).toEqual([false, false, false]);
    expect(new Set(planes.map((plane) => recordAt(plane)?.operatorRevision)).size).toBe(1);
  });
});

test("any replica can deregister or evict an instance, and the instance's session is notified", async () => {
  const notices: string[] = [];
  const sink = { notice: (_: unknown, kind: string) => notices.push(kind), drain() {}, end() {} };
  const session = one.replica.attach("client", sink);
  session.register(aRegisterInput({ id: "c", registrationId: "rc" as never }));
  session.flush();
  await cluster.pass(50);
  expect(await three.replica.deregister(aLeaseKey("a"))).toBe("ra");
  expect(await three.replica.evict(aLeaseKey("c"))).toBe("rc");
  await cluster.pass(50);
  for (const id of ["a", "c"]) {
    expect(planes.map((plane) => recordAt(plane, id))).toEqual([undefined, undefined, undefined]);
  }
  expect(notices).toEqual(["evicted"]);
  await cluster.pass(20_000);
  expect(planes.map((plane) => recordAt(plane, "c"))).toEqual([undefined, undefined, undefined]);
});
