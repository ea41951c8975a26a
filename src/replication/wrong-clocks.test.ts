import { expect, test } from "vitest";
import { FakeLog } from "../../test/support/client/fake-streams.ts";
import { aRegisterInput } from "../../test/support/control-plane/control-plane.ts";
import { aLeaseKey } from "../../test/support/registry/builders.ts";
import { FakeCluster } from "../../test/support/replication/fake-cluster.ts";
import type { ControlPlane } from "../apps/control-plane/start.ts";

const MONTHS_MS = 75 * 86_400_000;

/** Replica `one` starts with a wrong clock, which is then corrected, and registers the instance `a`. */
async function afterWrongStart(offsetMs: number) {
  const [cluster, log] = [new FakeCluster(), new FakeLog()];
  const two = cluster.replica("two", "two", { log });
  cluster.clock.wallStepMs += offsetMs;
  const one = cluster.replica("one");
  cluster.clock.wallStepMs -= offsetMs;
  await cluster.pass(4_000);
  one.replica.register(aRegisterInput({ id: "a" }));
  await cluster.pass(1_000);
  return { cluster, log, two };
}

function recordAt({ replica }: ControlPlane) {
  const record = replica.registry.find(aLeaseKey("a"));
  if (record === undefined) throw new Error("the instance is missing");
  return record;
}

test.each([MONTHS_MS, -MONTHS_MS])(
  "a replica that starts with its clock %d ms off still replicates its instances",
  async (ms) => {
    const { two } = await afterWrongStart(ms);
    expect(two.admin.status().instanceCount).toBe(1);
  },
);

test("a replica logs one warning about a peer's outdated epoch, and accepts the peer's changes once the epoch is raised", async () => {
  const { cluster, log, two } = await afterWrongStart(MONTHS_MS);
  cluster.network.kill("one");
  cluster.replica("one", "empty-disk").replica.register(aRegisterInput({ id: "b" }));
  await cluster.pass(8_000);
  expect(log.linesWith("a higher epoch of its sender is known")).toHaveLength(1);
  expect(two.admin.status().instanceCount).toBe(2);
});

test.each<[string, (plane: ControlPlane) => unknown]>([
  ["a health report", (plane) => plane.replica.registry.setHealth(recordAt(plane), "unhealthy")],
  [
    "a registration",
    (plane) => plane.replica.register(aRegisterInput({ id: "a", health: "unhealthy" })),
  ],
])(
  "%s overrides instance state that a forgotten run of the replica wrote with a higher epoch",
  async (_, change) => {
    const { service, id, state } = recordAt((await afterWrongStart(MONTHS_MS)).two);
    const cluster = new FakeCluster();
    const [one, two] = [cluster.replica("one"), cluster.replica("two")];
    await cluster.pass(5_000);
    const time = { nowMs: cluster.clock.nowMs(), wallMs: cluster.clock.wallMs() };
    for (const { replica } of [one, two]) replica.registry.merge(service.key, id, state, time);
    change(one);
    one.replica.publish();
    await cluster.pass(1_000);
    expect([one, two].map((at) => recordAt(at).instance.health)).toEqual([
      "unhealthy",
      "unhealthy",
    ]);
  },
);
