import { expect, test } from "vitest";
import { aRegisterInput, emptyServerHost } from "../../test/support/control-plane/control-plane.ts";
import { aLeaseKey } from "../../test/support/registry/builders.ts";
import { FakeCluster } from "../../test/support/replication/fake-cluster.ts";

const input = (id: string, weight = 100) => aRegisterInput({ id, weight, leaseMs: 300_000 });

async function twoReplicas() {
  const cluster = new FakeCluster();
  const heapRoom = { liveBytes: 0, usableBytes: 2 ** 30, isLow: false };
  const low = cluster.replica("low", "low", { host: { ...emptyServerHost, heapRoom } });
  const other = cluster.replica("other");
  await cluster.pass(4_000, 250);
  for (const id of ["a", "b"]) low.replica.register(input(id));
  heapRoom.isLow = true;
  await cluster.pass(2_000, 250);
  return { cluster, heapRoom, low, other };
}

test("all replicas refuse additional instances until the replica has memory again", async () => {
  const { cluster, heapRoom, low, other } = await twoReplicas();
  for (const plane of [low, other])
    expect(() => plane.replica.register(input("c"))).toThrow(
      expect.objectContaining({
        code: "LIMIT_REACHED",
        message: expect.stringContaining("replica low is nearly out of memory"),
      }),
    );
  heapRoom.isLow = false;
  await cluster.pass(2_000, 250);
  expect(other.replica.register(input("c")).id).toBe("c");
});

test("a registered instance can still change, move and be replaced", async () => {
  const { cluster, low, other } = await twoReplicas();
  expect(other.replica.register(input("a", 7)).instance.weight).toBe(7);
  await low.replica.deregister(aLeaseKey("b"));
  await cluster.pass(1_000, 250);
  other.replica.register(input("c"));
  await cluster.pass(1_000, 250);
  for (const plane of [low, other])
    expect(() => plane.replica.register(input("d"))).toThrow(/out of memory/);
});

test("a replica that has died no longer blocks the others", async () => {
  const { cluster, other } = await twoReplicas();
  cluster.network.kill("low");
  await cluster.pass(30_000, 250);
  expect(other.replica.register(input("c")).id).toBe("c");
});
