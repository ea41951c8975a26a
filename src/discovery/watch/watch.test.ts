import { beforeEach, describe, expect, test } from "vitest";
import {
  aControlPlane,
  aRegisterInput,
  TestAgent,
} from "../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../test/support/determinism/fake-clock.ts";
import { aLeaseKey } from "../../../test/support/registry/builders.ts";
import type { ControlPlane } from "../../apps/control-plane/start.ts";
import { MAX_UNACKED_UPDATES } from "../core/subscription.ts";

let clock: FakeClock;
let plane: ControlPlane;
const register = (id: string, weight = 100): unknown =>
  plane.replica.register(aRegisterInput({ id, weight, registrationId: `r-${id}` as never }));

beforeEach(() => {
  clock = new FakeClock();
  plane = aControlPlane(clock);
  clock.advance(10);
});

describe("a subscription", () => {
  test("a subscription receives a snapshot, then only deltas", () => {
    register("a");
    const agent = new TestAgent(plane, "agent").watch();
    clock.advance(10);
    register("b");
    clock.advance(10);
    register("b", 7);
    expect(agent.updateLines).toEqual([
      "snapshot>1 +a:healthy",
      "delta 1>2 +b:healthy",
      "delta 2>3 +b:healthy",
    ]);
  });

  test("all watchers of a service share one encoding of each update", () => {
    register("a");
    const agents = ["x", "y", "z"].map((id) => new TestAgent(plane, id).watch());
    clock.advance(10);
    register("b");
    const last = agents.map(({ frames }) => frames.at(-1));
    expect(last[1]).toBe(last[0]);
    expect(last[2]).toBe(last[0]);
    expect(agents[1]?.frames[0]).toBe(agents[0]?.frames[0]);
  });

  test("a subscription receives no update when nothing has changed", () => {
    register("a");
    const agent = new TestAgent(plane, "agent").watch();
    for (let i = 0; i < 100; i++) register("a");
    clock.advance(100);
    expect(agent.updateLines).toHaveLength(1);
  });

  test("a watcher of an unregistered service receives the service's first instance as a delta", () => {
    const agent = new TestAgent(plane, "agent").watch();
    register("a");
    expect(agent.updateLines).toEqual(["absent>0", "delta 0>1 +a:healthy"]);
    expect(agent.updates[0]?.exists).toBe(false);
  });

  test("a service whose last instance left is reported as existing but empty", async () => {
    register("a");
    await plane.replica.deregister(aLeaseKey("a"));
    const agent = new TestAgent(plane, "agent").watch();
    expect(agent.updateLines).toEqual(["absent>2"]);
    expect(agent.updates[0]?.exists).toBe(true);
  });

  test("a subscription to all services includes services that are registered later", () => {
    const agent = new TestAgent(plane, "agent");
    agent.session.subscribeAll();
    register("a");
    expect(agent.updateLines).toEqual(["snapshot>1 +a:healthy"]);
  });

  test("a large endpoint set is sent in chunks, and the last chunk has the digest of the whole set", () => {
    for (const id of ["a", "b", "c", "d", "e"]) register(id);
    clock.advance(10);
    const agent = new TestAgent(plane, "agent").watch();
    expect(
      agent.updates.map(({ chunk, isLastChunk, upserts }) => [chunk, isLastChunk, upserts.length]),
    ).toEqual([
      [0, false, 2],
      [1, false, 2],
      [2, true, 1],
    ]);
    expect(agent.updates.at(-1)?.digest.count).toBe(5);
  });
});

test("a partitioned replica marks its updates as not settled until the partition ends", () => {
  register("a");
  plane.discovery.setCutOff(true);
  const agent = new TestAgent(plane, "agent").watch();
  expect(agent.updateLines).toEqual(["snapshot>1 +a:healthy unsettled"]);
  plane.discovery.setCutOff(false);
  expect(agent.updateLines.at(-1)).toBe("resumed>1");
});

describe("timing", () => {
  test("the first change is sent at once, and changes within the next 2 ms are batched", () => {
    const agent = new TestAgent(plane, "agent").watch();
    clock.advance(10);
    register("a");
    register("b");
    register("c");
    expect(agent.updateLines).toHaveLength(2);
    clock.advance(2);
    expect(agent.updateLines.at(-1)).toBe("delta 1>2 +c:healthy +b:healthy");
  });

  test("a removal is sent without delay", () => {
    register("a");
    register("b");
    const agent = new TestAgent(plane, "agent").watch();
    void plane.replica.deregister(aLeaseKey("a"));
    expect(agent.updateLines.at(-1)).toContain("-a:deregistered");
  });

  test("when a new process takes over an instance id, watchers receive an upsert and no removal", () => {
    register("a");
    const agent = new TestAgent(plane, "agent").watch();
    plane.replica.register(aRegisterInput({ id: "a", registrationId: "new" as never }));
    expect(agent.updateLines.at(-1)).toBe("delta 1>2 +a:healthy");
  });
});

describe("resuming", () => {
  const resume = (agent: TestAgent, token: { epoch: number; version: number; digest: never }) =>
    agent.session.subscribe([{ namespace: "default", service: "orders", resume: token }]);
  const tokenOf = (agent: TestAgent, epoch = plane.watches.epoch) => {
    const { version, digest } = agent.updates.at(-1) as { version: number; digest: unknown };
    return { epoch, version, digest: digest as never };
  };

  test("an agent that resumes with up-to-date endpoints receives no endpoints, even after a replica restart", () => {
    register("a");
    const before = new TestAgent(plane, "agent").watch();
    const again = new TestAgent(plane, "agent");
    resume(again, tokenOf(before, 1));
    expect(again.updateLines).toEqual(["resumed>1"]);
    clock.advance(10);
    register("b");
    expect(again.updateLines.at(-1)).toBe("delta 1>2 +b:healthy");
  });

  test("subscribing to all services does not resend a service that the stream has already resumed", () => {
    register("a");
    const token = tokenOf(new TestAgent(plane, "agent").watch());
    const again = new TestAgent(plane, "agent");
    resume(again, token);
    again.session.subscribeAll();
    expect(again.updateLines).toEqual(["resumed>1"]);
  });

  test("an agent that resumes from a version that the replica remembers receives only a delta", async () => {
    register("a");
    register("b");
    const before = new TestAgent(plane, "agent").watch();
    const token = tokenOf(before);
    await plane.replica.deregister(aLeaseKey("a"));
    const again = new TestAgent(plane, "agent");
    resume(again, token);
    expect(again.updateLines).toEqual([expect.stringMatching(/^delta .*-a:deregistered$/)]);
  });

  test("an agent that resumes after a replica restart gets a delta if its endpoints match an earlier version", () => {
    register("a");
    const token = tokenOf(new TestAgent(plane, "agent").watch(), 7);
    clock.advance(10);
    register("b");
    const again = new TestAgent(plane, "agent");
    resume(again, { ...token, version: 99 });
    expect(again.updateLines).toEqual(["resumed>1 unsettled", "delta 1>2 +b:healthy"]);
  });

  test("an agent that resumes after a replica restart gets a snapshot if its endpoints match no known version", () => {
    register("a");
    const token = tokenOf(new TestAgent(plane, "agent").watch(), 7);
    clock.advance(10);
    register("b");
    const again = new TestAgent(plane, "agent");
    resume(again, { ...token, digest: { count: 1, sum: 1n } as never });
    expect(again.updateLines).toEqual(["snapshot>2 +a:healthy +b:healthy"]);
  });

  test("an agent that resumes from a version that the replica no longer remembers receives a snapshot", () => {
    register("a");
    const token = tokenOf(new TestAgent(plane, "agent").watch());
    for (let i = 0; i < 2_000; i++) {
      register("b", i);
      clock.advance(3);
    }
    const again = new TestAgent(plane, "agent");
    resume(again, token);
    expect(again.updateLines).toEqual(["snapshot>2001 +a:healthy +b:healthy"]);
  });
});

describe("a slow watcher", () => {
  test("a slow watcher receives nothing under backpressure, then one merged delta", () => {
    register("a");
    const agent = new TestAgent(plane, "agent").watch();
    agent.canTake = false;
    clock.advance(10);
    register("b");
    for (const id of ["c", "d", "b"]) {
      clock.advance(10);
      register(id, 5);
    }
    expect(agent.updateLines.at(-1)).toBe("delta 1>2 +b:healthy");
    agent.canTake = true;
    agent.session.writable();
    expect(agent.updateLines.at(-1)).toBe("delta 2>5 +b:healthy +d:healthy +c:healthy");
  });

  test("a watcher with 64 unacknowledged updates gets further changes as one update after it acknowledges", () => {
    const agent = new TestAgent(plane, "agent").watch();
    agent.ack();
    for (let i = 0; i < 200; i++) {
      clock.advance(10);
      register(`i${i}`);
    }
    expect(agent.updateLines).toHaveLength(1 + MAX_UNACKED_UPDATES);
    agent.ack();
    expect(agent.updateLines).toHaveLength(2 + MAX_UNACKED_UPDATES);
    expect(agent.updates.at(-1)?.upserts).toHaveLength(200 - MAX_UNACKED_UPDATES);
  });

  test("an agent is disconnected after 30 s without an acknowledgement, but an observer is not", () => {
    register("a");
    const agent = new TestAgent(plane, "agent").watch();
    const observer = new TestAgent(plane, "observer", false).watch();
    clock.advance(29_000);
    expect(agent.endedWith).toBeUndefined();
    clock.advance(2_000);
    expect(agent.endedWith).toMatchObject({ code: "SLOW_WATCHER" });
    expect(observer.endedWith).toBeUndefined();
  });
});

describe("settling", () => {
  beforeEach(() => {
    clock = new FakeClock();
    plane = aControlPlane(clock, { settleAfterMs: 30_000 });
  });

  /** Advances 30 seconds while renewing the lease of `a`. */
  const settle = (): void => {
    for (let s = 0; s < 6; s++) {
      clock.advance(5_000);
      void plane.replica.renew([aLeaseKey("a")]);
    }
    clock.advance(1);
  };

  test("when a replica settles, it sends a settled update to every subscription that has not had one", () => {
    register("a");
    const unknown = new TestAgent(plane, "x").watch("carts");
    const known = new TestAgent(plane, "y").watch();
    settle();
    expect(unknown.updateLines).toEqual(["pending>0 unsettled", "absent>0"]);
    expect(known.updateLines).toEqual(["snapshot>1 +a:healthy unsettled", "resumed>1"]);
  });

  test("when a replica settles, it sends a snapshot to an agent that kept endpoints the replica does not list", () => {
    register("a");
    const agent = new TestAgent(plane, "agent").watch();
    agent.ack({ held: true });
    settle();
    expect(agent.updateLines.at(-1)).toBe("snapshot>1 +a:healthy");
  });
});
