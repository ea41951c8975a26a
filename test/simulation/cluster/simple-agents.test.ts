import { expect, test } from "vitest";
import type { ControlPlane } from "../../../src/apps/control-plane/start.ts";
import type { SimpleMode } from "../../../src/discovery/watch-service.ts";
import { NO_LOCALITY, NO_METADATA } from "../../../src/shared/core/instance.ts";
import type { MeshError } from "../../../src/shared/core/mesh-error.ts";
import type { OriginPosition } from "../../../src/shared/core/version-vector.ts";
import { aRegisterInput } from "../../support/control-plane/control-plane.ts";
import { seededRandom } from "../../support/determinism/seeded-random.ts";
import { PROPERTY_SEED } from "../../support/harness/property-seed.ts";
import { FakeCluster } from "../../support/replication/fake-cluster.ts";

const ORDERS = { namespace: "default", service: "orders" };

function simpleAgent(
  plane: ControlPlane,
  seen?: readonly OriginPosition[],
  metadata?: SimpleMode["metadata"],
) {
  const agent = {
    lists: [] as string[],
    version: 0,
    cursor: [] as readonly OriginPosition[],
    error: "",
  };
  const hello = {
    agentId: "simple",
    isDataPlane: true,
    locality: NO_LOCALITY,
    softwareVersion: "",
    peer: "p",
  };
  const session = plane.watches.open(
    { ...hello, seen: seen ?? [], simple: { hasLists: seen !== undefined, metadata } },
    {
      send: () => expect.unreachable("an update in simple mode"),
      sendList({ endpoints, version }, cursor) {
        agent.lists.push(endpoints.map(({ id }) => id).join(""));
        Object.assign(agent, { version, cursor });
        return true;
      },
      heartbeat() {},
      drain() {},
      end(error?: MeshError) {
        agent.error = error?.code ?? "ok";
        session.closed(false);
      },
    },
  );
  session.subscribe([{ ...ORDERS, resume: undefined }]);
  const applied = (...busy: string[]) =>
    session.applied({ ...ORDERS, version: agent.version, busy });
  return Object.assign(agent, { applied, leave: () => session.closed(true) });
}

const register = ({ replica }: ControlPlane, id: string, metadata = NO_METADATA) =>
  replica.register(
    aRegisterInput({ id, registrationId: `r-${id}` as never, leaseMs: 300_000, metadata }),
  );

const leaseOf = (id: string) =>
  ({ service: "default/orders", instanceId: id, registrationId: "" }) as never;

async function settledPair() {
  const cluster = new FakeCluster();
  const [one, two] = [cluster.replica("one"), cluster.replica("two")];
  await cluster.pass(35_000, 100);
  register(one, "a");
  register(one, "b", new Map([["zone", "x"]]));
  await cluster.pass(1_000);
  return { cluster, one, two };
}

test("a replica that lags behind a simple-mode agent's cursor rejects the agent until the replica has caught up", async () => {
  const { cluster, one, two } = await settledPair();
  const first = simpleAgent(one);
  cluster.network.partition(["one"], ["two"]);
  await one.replica.deregister(leaseOf("a"));
  expect(first.lists).toEqual(["ab", "b"]);
  first.leave();

  const refused = simpleAgent(two, first.cursor);
  await cluster.pass(3_000, 100);
  expect(refused).toMatchObject({ lists: [], error: "NOT_SYNCED" });
  expect(two.discovery.agentsOf("default/orders" as never)).toHaveLength(1);

  // The agent's own replica has everything that the agent has seen, even during the partition.
  await cluster.pass(10_000, 100);
  const back = simpleAgent(one, first.cursor);
  await cluster.pass(100);
  expect(back.lists).toEqual(["b"]);

  cluster.network.calm();
  await cluster.pass(5_000, 100);
  const moved = simpleAgent(two, first.cursor);
  await cluster.pass(100);
  expect(moved).toMatchObject({ lists: ["b"], error: "" });
});

test("a replica serves an agent in simple mode after waiting 30 s for changes that never arrive", async () => {
  const { cluster, one } = await settledPair();
  const lost = simpleAgent(one).cursor.map((position) => ({ ...position, sequence: 99 }));
  const early = simpleAgent(one, lost);
  await cluster.pass(31_000, 100);
  const late = simpleAgent(one, lost);
  await cluster.pass(3_000, 100);
  expect([early.lists, late.lists]).toEqual([[], ["ab"]]);
});

test("an agent in simple mode is served by the majority once its former replica has been silent for 30 s", async () => {
  const { cluster, one, two } = await settledPair();
  cluster.replica("three");
  await cluster.pass(5_000, 100);
  cluster.network.partition(["one"], ["two", "three"]);
  register(one, "c");
  const { cursor } = simpleAgent(one);
  await cluster.pass(31_000, 100);
  const moved = simpleAgent(two, cursor);
  await cluster.pass(3_000, 100);
  expect(moved.lists).toEqual(["ab"]);
});

test("a drain waits until an agent in simple mode acknowledges the endpoint list and finishes its requests", async () => {
  const { cluster, one } = await settledPair();
  const agent = simpleAgent(one);
  const pending = async (id: string) => {
    const report = one.replica.drain(leaseOf(id), 200, new AbortController().signal);
    await cluster.pass(500, 10);
    return (await report).pending.map(({ kind }) => kind);
  };
  agent.applied();
  expect(await pending("a")).toEqual(["not-acknowledged"]);
  agent.applied("r-a");
  expect(await pending("a")).toEqual(["in-flight"]);
  agent.applied();
  expect(await pending("a")).toEqual([]);

  await pending("b");
  agent.applied();
  expect(agent.lists.at(-1)).toBe("ab");
  expect(await pending("b")).toEqual(["last-endpoint"]);
});

test("the endpoint list of an agent in simple mode is filtered by metadata", async () => {
  const { one } = await settledPair();
  expect(simpleAgent(one, undefined, new Map([["zone", "x"]])).lists).toEqual(["b"]);
});

test("a large list gathers new instances, but a removal goes out at once", async () => {
  const { cluster, one } = await settledPair();
  for (let n = 0; n < 2_000; n++) register(one, `<${n}>`);
  await cluster.pass(1_000);
  const agent = simpleAgent(one);
  for (let n = 0; n < 10; n++) {
    register(one, `[${n}]`);
    agent.applied();
    await cluster.pass(10);
  }
  expect(agent.lists).toHaveLength(1);
  await cluster.pass(200);
  expect(agent.lists).toHaveLength(2);
  expect(agent.lists[1]).toContain("[0][1][2][3][4][5][6][7][8][9]");
  agent.applied();
  await one.replica.deregister(leaseOf("[4]"));
  await cluster.pass(10);
  expect(agent.lists.at(-1)).toContain("[3][5]");
});

test("lists that are updated from changes hold exactly the matching instances", async () => {
  const random = seededRandom(PROPERTY_SEED);
  const { cluster, one } = await settledPair();
  const filters = [undefined, new Map([["zone", "x"]]), new Map([["zone", "y"]])];
  const agents = filters.map((filter) => simpleAgent(one, undefined, filter));
  const zones = new Map([
    ["a", ""],
    ["b", "x"],
  ]);
  for (let step = 0; step < 300; step++) {
    const [id, zone] = [`<${step - Math.floor(random() * 8)}>`, random() < 0.5 ? "x" : "y"];
    if (zones.get(id) === "gone") continue;
    const isEnd = zones.has(id) && random() < 0.4;
    if (isEnd) await one.replica.deregister(leaseOf(id));
    else register(one, id, new Map([["zone", zone]]));
    zones.set(id, isEnd ? "gone" : zone);
    if (random() < 0.6) continue;
    for (const agent of agents) agent.applied();
    await cluster.pass(20);
    const idsIn = (wanted: string[]) =>
      [...zones.keys()]
        .filter((key) => wanted.includes(zones.get(key) ?? ""))
        .sort()
        .join("");
    expect(agents.map(({ lists }) => lists.at(-1))).toEqual(
      [["", "x", "y"], ["x"], ["y"]].map(idsIn),
    );
  }
});

test("neither other watchers nor their first lists hold back the removals of a filtered list", async () => {
  const { cluster, one } = await settledPair();
  const zone = new Map([["zone", "x"]]);
  for (let n = 0; n < 2_000; n++) register(one, `<${n}>`, n < 20 ? zone : NO_METADATA);
  await cluster.pass(1_000);
  const agents = Array.from({ length: 60 }, () => simpleAgent(one));
  const filtered = simpleAgent(one, undefined, zone);
  for (let n = 0; n < 500; n++) simpleAgent(one).leave();
  for (let n = 0; n < 20; n++) {
    await one.replica.deregister(leaseOf(`<${n}>`));
    await cluster.pass(50);
    for (const agent of [...agents, filtered]) agent.applied();
    if (n >= 5) expect(filtered.lists.at(-1)).not.toContain(`<${n - 5}>`);
  }
});
