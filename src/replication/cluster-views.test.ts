import { expect, test } from "vitest";
import { aControlPlane, aRegisterInput } from "../../test/support/control-plane/control-plane.ts";
import { ReplicaPair } from "../../test/support/replication/replica-pair.ts";
import { metricsText } from "../../test/support/telemetry/metrics-text.ts";
import { serverMetrics } from "../apps/control-plane/admin/metrics.ts";
import { hlcAt } from "../registry/core/hlc.ts";

test("replicas report each other's state and lag, and whether their records agree", async () => {
  const pair = new ReplicaPair();
  const one = pair.start("one");
  const two = pair.start("two");
  one.replica.register(aRegisterInput({ id: "a" }));
  one.replica.publish();
  await pair.pass(5_000);
  const seen = two.admin.cluster();
  expect(seen).toMatchObject({ name: "test", isSynced: true, identity: "sole", garbageCount: 0 });
  const [self, other] = seen?.members ?? [];
  expect(self).toMatchObject({ id: "two", isSelf: true, lag: 0, instanceCount: 0 });
  expect(other).toMatchObject({
    id: "one",
    isSelf: false,
    state: "alive",
    address: "one:7400",
    softwareVersion: "test",
    lag: 0,
    digest: "agrees",
    instanceCount: 1,
    futureDatedCount: 0,
    mismatchCount: 0,
    isPulling: false,
  });
  expect(other?.sequence).toBe(1);
  expect(other?.silentMs).toBeLessThan(1_100);
  expect(one.admin.cluster()?.members[0]).toMatchObject({
    id: "one",
    instanceCount: 1,
    sequence: 1,
  });
});

test("a future-dated registration is counted, but not in the field for which `weir check` of 0.4.0 fails", async () => {
  const pair = new ReplicaPair();
  const one = pair.start("one");
  const two = pair.start("two");
  await pair.pass(3_000);
  one.replica.registry.hlc.advance(hlcAt(pair.clock.wallMs() + 3_600_000));
  one.replica.register(aRegisterInput({ id: "a" }));
  one.replica.publish();
  await pair.pass(2_000);
  expect(two.admin.cluster()?.members[1]).toMatchObject({
    instanceCount: 1,
    futureDatedCount: 1,
    quarantinedCount: 0,
  });
  expect(metricsText(serverMetrics(two, two.admin.status()))).toContain(
    'weir_quarantined_records_total{peer="one"} 1',
  );
});

test("a silent replica is marked suspect, and a partitioned replica reports itself isolated", async () => {
  const pair = new ReplicaPair();
  const one = pair.start("one");
  const two = pair.start("two");
  const three = pair.start("three");
  await pair.pass(3_000);
  pair.network.partition(["three"], ["one", "two"]);
  await pair.pass(8_000);
  const states = one.admin.cluster()?.members.map(({ id, state }) => `${id} ${state}`);
  expect(states).toEqual(["one alive", "three suspect", "two alive"]);
  expect(three.admin.cluster()?.members[0]?.isIsolated).toBe(true);
  expect(two.admin.cluster()?.members[0]?.isIsolated).toBe(false);
  expect([two, three].map(({ admin }) => admin.cluster()?.isSynced)).toEqual([true, false]);
  expect(metricsText(serverMetrics(three, three.admin.status()))).toContain(
    "weir_cluster_synced 0",
  );
});

test("each replica reports the leader that it knows", async () => {
  const pair = new ReplicaPair();
  const leadership = { leader: "one", term: () => 7, close: async () => undefined };
  const led = aControlPlane(pair.clock, {
    replicaId: "one",
    cluster: { ...pair.join("one"), leadership },
  });
  const other = pair.start("two");
  expect(led.admin.cluster()?.leader).toBe("one");
  expect(other.admin.cluster()?.leader).toBe("");
  expect(metricsText(serverMetrics(led, led.admin.status()))).toContain("weir_cluster_leader 1");
  expect(metricsText(serverMetrics(other, other.admin.status()))).toContain(
    "weir_cluster_leader 0",
  );
});

test("a standalone server reports no cluster status", () => {
  expect(aControlPlane(new ReplicaPair().clock).admin.cluster()).toBeUndefined();
});
