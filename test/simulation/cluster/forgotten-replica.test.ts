import { expect, test } from "vitest";
import { aRegisterInput, TestAgent } from "../../support/control-plane/control-plane.ts";
import { aLeaseKey } from "../../support/registry/builders.ts";
import { FakeCluster } from "../../support/replication/fake-cluster.ts";

/** Long enough for a silent replica to be declared dead and then forgotten by its peers. */
const FORGOTTEN_MS = 90_000;

/**
 * Builds a cluster in which replica `two` has forgotten replica `three`. A client has since registered at `three`, and
 * replica `one` reaches both.
 */
async function forgotten() {
  const cluster = new FakeCluster();
  const { network } = cluster;
  const one = cluster.replica("one");
  const two = cluster.replica("two");
  const three = cluster.replica("three");
  await cluster.pass(3_000);
  network.partition(["three"], ["one", "two"]);
  await cluster.pass(FORGOTTEN_MS);
  const session = three.replica.attach("client", { notice() {}, drain() {}, end() {} });
  session.register(aRegisterInput({ id: "a", generation: 1 }));
  session.flush();
  network.link("one", "three").isCut = false;
  network.link("three", "one").isCut = false;
  await cluster.pass(2_000);
  return { cluster, one, two };
}

test("an agent keeps an instance after moving to a replica that has forgotten the instance's owner and cannot reach it", async () => {
  const { cluster, one, two } = await forgotten();
  const agent = new TestAgent(one, "agent-1").watch();
  expect(agent.updateLines).toEqual(["snapshot>1 +a:healthy"]);
  const moved = new TestAgent(two, "agent-1", true, agent.updates.at(-1)?.positions).watch();
  for (let i = 0; i < 5; i++) {
    await cluster.pass(1_000);
    moved.ack();
  }
  const forGood = moved.updates.findIndex(({ settled }) => settled);
  expect(moved.updateLines.slice(0, forGood + 1).join(" ")).toContain("+a:healthy");
});

test("the last running replica adopts an instance whose owner it had forgotten", async () => {
  const { cluster, two } = await forgotten();
  await cluster.pass(5_000);
  cluster.network.kill("one");
  cluster.network.kill("three");
  expect(two.replica.registry.find(aLeaseKey("a"))?.isSuspect).toBe(false);
  // An isolated replica waits five minutes before it declares any peer dead.
  await cluster.pass(400_000, 100);
  expect(two.replica.registry.find(aLeaseKey("a"))).toMatchObject({ isSuspect: true, isOwn: true });
});
