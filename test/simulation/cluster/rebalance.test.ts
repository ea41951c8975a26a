import { expect, test } from "vitest";
import type { ControlPlane } from "../../../src/apps/control-plane/start.ts";
import { MOVE_GRACE_MS } from "../../../src/registry/attach-sessions.ts";
import { NO_LOCALITY } from "../../../src/shared/core/instance.ts";
import { aRegisterInput } from "../../support/control-plane/control-plane.ts";
import { registerOrders, XdsTestClient } from "../../support/control-plane/xds-client.ts";
import { seededRandom } from "../../support/determinism/seeded-random.ts";
import { aLeaseKey } from "../../support/registry/builders.ts";
import { FakeCluster } from "../../support/replication/fake-cluster.ts";

type Choice = (moveTo: string, from: string) => string;

/** Replicas with clients of all kinds. A client that is asked to move reconnects to the replica that `choose` returns. */
class Fleet {
  readonly cluster = new FakeCluster();
  readonly planes = new Map<string, ControlPlane>();
  readonly moves = { watch: 0, attach: 0, xds: 0 };
  readonly #choose: Choice;
  readonly #random = seededRandom(3);
  #opened = 0;

  constructor(choose: Choice = (moveTo) => moveTo) {
    this.#choose = choose;
  }

  async start(...ids: string[]): Promise<void> {
    for (const id of ids) this.planes.set(id, this.cluster.replica(id, `${id}-${++this.#opened}`));
    await this.pass(3_000);
  }

  async stop(id: string): Promise<void> {
    void this.#plane(id).stop();
    this.planes.delete(id);
    await this.pass(2_000);
  }

  pass(ms: number): Promise<void> {
    return this.cluster.pass(ms, 100);
  }

  add(kind: "watch" | "attach" | "xds", count: number, ...ids: string[]): void {
    for (const id of ids) for (let i = 0; i < count; i++) this.#open(kind, id);
  }

  counts(kind: "watch" | "attach" | "xds"): number[] {
    return [...this.planes.values()].map(({ turnover }) => turnover.counts[kind]);
  }

  #plane(id: string): ControlPlane {
    const plane = this.planes.get(id);
    if (plane === undefined) throw new Error(`a client was sent to ${id}, which does not run`);
    return plane;
  }

  #open(kind: "watch" | "attach" | "xds", id: string): void {
    const plane = this.#plane(id);
    const name = `client-${++this.#opened}`;
    const move = (moveTo: string) => {
      this.moves[kind]++;
      this.cluster.clock.after(300, () => {
        const ids = [...this.planes.keys()];
        const any = ids[Math.floor(this.#random() * ids.length)] ?? "";
        this.#open(kind, this.#choose(moveTo, id) || any);
      });
    };
    if (kind === "xds") {
      const client = new XdsTestClient(plane, { peer: name });
      client.sendAway = () => {
        client.close();
        move("");
      };
    } else if (kind === "attach") {
      const drain = (_ms: number, moveTo: string) => {
        session.closed();
        move(moveTo);
      };
      const session = plane.replica.attach(name, { notice() {}, drain, end() {} });
    } else {
      const drain = (_ms: number, _reason: string, moveTo: string) => {
        session.closed(false);
        move(moveTo);
      };
      const hello = { isDataPlane: true, locality: NO_LOCALITY, softwareVersion: "1", peer: name };
      const sink = { send: () => true, heartbeat() {}, drain, end() {} };
      const session = plane.watches.open({ ...hello, agentId: name }, sink);
    }
  }
}

test.each(["watch", "attach"] as const)(
  "an added replica gets its share of %s clients, with few unnecessary moves",
  async (kind) => {
    const fleet = new Fleet();
    await fleet.start("a", "b");
    await fleet.pass(5_000);
    fleet.add(kind, 200, "a");
    fleet.add(kind, 100, "b");
    await fleet.pass(3_000);
    expect(fleet.moves[kind]).toBe(0);
    await fleet.start("c");
    await fleet.pass(12_000);
    expect(Math.min(...fleet.counts(kind))).toBeGreaterThanOrEqual(90);
    expect(fleet.moves[kind]).toBeLessThanOrEqual(120);
  },
);

test.each([0, 4_000, 20_000])(
  "a rolling restart with pauses of %i ms leaves clients spread evenly, with at most 1.5 times the minimum of 500 moves",
  async (pauseMs) => {
    const fleet = new Fleet();
    await fleet.start("a", "b", "c");
    fleet.add("watch", 100, "a", "b", "c");
    await fleet.pass(5_000);
    for (const id of ["a", "b", "c"]) {
      await fleet.stop(id);
      await fleet.start(id);
      await fleet.pass(pauseMs);
    }
    await fleet.pass(15_000);
    expect(Math.min(...fleet.counts("watch"))).toBeGreaterThanOrEqual(90);
    expect(fleet.moves.watch).toBeLessThanOrEqual(750);
  },
);

test.each(["xds", "watch"] as const)(
  "%s clients that reconnect to a random replica are balanced over several rounds",
  async (kind) => {
    const fleet = new Fleet(() => "");
    await fleet.start("a", "b");
    fleet.add(kind, 150, "a", "b");
    await fleet.pass(5_000);
    await fleet.start("c");
    await fleet.pass(30_000);
    expect(Math.min(...fleet.counts(kind))).toBeGreaterThanOrEqual(80);
  },
);

test("rebalancing stops after two rounds if clients always reconnect to the same replica", async () => {
  const fleet = new Fleet((_moveTo, from) => from);
  await fleet.start("a");
  fleet.add("xds", 300, "a");
  await fleet.start("b");
  await fleet.pass(60_000);
  expect(fleet.moves.xds).toBe(40);
});

test("a replica gets no clients before it has settled", async () => {
  const fleet = new Fleet();
  await fleet.start("a");
  fleet.add("watch", 10, "a");
  fleet.planes.set("b", fleet.cluster.replica("b", "b", { settleAfterMs: 20_000 }));
  await fleet.pass(19_000);
  expect(fleet.counts("watch")).toEqual([10, 0]);
  await fleet.pass(6_000);
  expect(fleet.counts("watch")).toEqual([5, 5]);
});

test("an instance with a short lease gets extra time while its client moves to another replica", async () => {
  const cluster = new FakeCluster();
  const plane = cluster.replica("a");
  cluster.replica("b");
  registerOrders(plane, 1);
  await cluster.pass(5_000, 100);
  const session = plane.replica.attach("c", {
    notice() {},
    drain: () => session.closed(),
    end() {},
  });
  session.register(aRegisterInput({ id: "moved", leaseMs: 3_000 }));
  for (let i = 0; i < 3; i++) {
    session.flush();
    await cluster.pass(1_000, 100);
  }
  session.flush();
  expect(plane.turnover.move("attach", ["b"]).asked).toBe(1);
  await cluster.pass(MOVE_GRACE_MS + 2_000, 100);
  expect(plane.replica.registry.find(aLeaseKey("moved"))).toBeDefined();
  await cluster.pass(5_000, 100);
  expect(plane.replica.registry.find(aLeaseKey("moved"))).toBeUndefined();
});

test("a drain waits for an xDS client that was told to move to another replica", async () => {
  const cluster = new FakeCluster();
  const plane = cluster.replica("a");
  cluster.replica("b");
  registerOrders(plane, 1);
  registerOrders(plane, 2);
  await cluster.pass(5_000, 100);
  const client = new XdsTestClient(plane).ask("endpoints", "default/orders").ack("endpoints");
  await cluster.pass(3_000, 100);
  plane.turnover.move("xds", ["b"]);
  await cluster.pass(2_000, 100);
  expect(client.endedWith).toBe("ok");
  const drain = plane.replica.drain(aLeaseKey("i1"), 20_000, new AbortController().signal);
  await cluster.pass(21_000, 100);
  expect((await drain).pending).toMatchObject([{ agentId: "client", kind: "disconnected" }]);
});
