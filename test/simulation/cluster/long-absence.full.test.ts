import { expect, test } from "vitest";
import { MAX_LOG_ENTRIES } from "../../../src/replication/core/change-log.ts";
import { aRegisterInput } from "../../support/control-plane/control-plane.ts";
import { aLeaseKey } from "../../support/registry/builders.ts";
import { FakeCluster } from "../../support/replication/fake-cluster.ts";

const HOUR_MS = 3_600_000;

/** Simulating hours in one-second steps takes several seconds of real time. */
const PATIENCE = { timeout: 600_000 };

type Plane = ReturnType<FakeCluster["replica"]>;

async function four() {
  const cluster = new FakeCluster();
  const ids = ["one", "two", "three", "four"];
  const [one, two, three] = ids.map((id) => cluster.replica(id)) as [Plane, Plane, Plane, Plane];
  await cluster.pass(3_000);
  return { cluster, one, two, three };
}

function idsAt({ replica }: Plane): string[] {
  const records = replica.registry.services.get(aLeaseKey("a").service)?.records.values() ?? [];
  return [...records].map(({ id }) => id).sort();
}

test(
  "a replica that was offline for hours removes an instance evicted meanwhile, even if the owner is dead",
  PATIENCE,
  async () => {
    const { cluster, one, two, three } = await four();
    one.replica.register(aRegisterInput({ id: "a" }));
    await cluster.pass(100);
    cluster.network.disconnect("two");
    cluster.network.kill("one");
    await three.replica.evict(aLeaseKey("a"));
    await cluster.pass(1.2 * HOUR_MS, 1_000);
    expect([idsAt(two), idsAt(three)]).toEqual([["a"], []]);
    cluster.network.connect("two");
    await cluster.pass(180_000, 100);
    expect([idsAt(two), idsAt(three)]).toEqual([[], []]);
  },
);

test(
  "a replica that was offline for hours removes an instance evicted meanwhile, even if the owner has restarted",
  PATIENCE,
  async () => {
    const { cluster, one, two, three } = await four();
    one.replica.register(aRegisterInput({ id: "a" }));
    await cluster.pass(100);
    cluster.network.disconnect("two");
    await three.replica.evict(aLeaseKey("a"));
    cluster.network.kill("one");
    await cluster.pass(1_000);
    // Later changes push the eviction out of the log of the replica that recorded it.
    const others = three.replica.attach("others", { notice() {}, drain() {}, end() {} });
    for (let i = 0; i <= MAX_LOG_ENTRIES; i++)
      others.register(aRegisterInput({ service: "other", id: `i${i}` }));
    others.flush();
    const again = cluster.replica("one", "again");
    const session = again.replica.attach("client", { notice() {}, drain() {}, end() {} });
    session.register(aRegisterInput({ id: "b" }));
    session.flush();
    const passWithBeats = async (ms: number, stepMs: number): Promise<void> => {
      for (let passed = 0; passed < ms; passed += 5_000) {
        session.beat();
        others.beat();
        await cluster.pass(5_000, stepMs);
      }
    };
    await passWithBeats(1.2 * HOUR_MS, 1_000);
    expect([idsAt(again), idsAt(two)]).toEqual([["b"], ["a"]]);
    cluster.network.connect("two");
    await passWithBeats(60_000, 100);
    expect([idsAt(again), idsAt(two)]).toEqual([["b"], ["b"]]);
  },
);
