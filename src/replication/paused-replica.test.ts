import { expect, test, vi } from "vitest";
import { aRegisterInput } from "../../test/support/control-plane/control-plane.ts";
import { FakeCluster } from "../../test/support/replication/fake-cluster.ts";
import type { RegistrationId } from "../shared/core/names.ts";

/** Returns a replica that has a peer and the instance `used`, and whose timers are `stallMs` late. */
async function aStalledReplica(stallMs: number) {
  const cluster = new FakeCluster();
  const { replica } = cluster.replica("one");
  cluster.replica("two");
  await cluster.pass(10_000, 250);
  const register = (id: string, process: string) =>
    replica.register(aRegisterInput({ id, registrationId: process as RegistrationId }));
  register("used", "first");
  const nowMs = cluster.clock.nowMs.bind(cluster.clock);
  let lostMs = stallMs;
  vi.spyOn(cluster.clock, "nowMs").mockImplementation(() => nowMs() + lostMs);
  const stall = (ms: number) => {
    lostMs += ms;
  };
  return { cluster, replica, register, stall };
}

test("a replica that a burst has delayed by 5 s accepts the rest of the burst", async () => {
  const { replica, register } = await aStalledReplica(5_000);
  for (let i = 0; i < 500; i++) register(`new-${i}`, "first");
  expect(replica.registry.instanceCount).toBe(501);
});

test("a timer that is slightly late does not keep a new process from taking an id", async () => {
  const { register } = await aStalledReplica(500);
  expect(register("used", "second").instance.registrationId).toBe("second");
});

test.each([
  [5_000, "used"],
  [30_000, "used"],
  [30_000, "perhaps-used-at-the-peer"],
])("after a pause of %i ms, a new process for the id %s must try again", async (stallMs, id) => {
  const { register } = await aStalledReplica(stallMs);
  expect(() => register(id, "second")).toThrow("this replica was paused");
});

test("a short stall right after a long pause continues that pause, until a timer is on time", async () => {
  const { cluster, register, stall } = await aStalledReplica(30_000);
  const registerUnknown = () => register("perhaps-used-at-the-peer", "second");
  await cluster.pass(1_000, 250);
  expect(registerUnknown).toThrow("this replica was paused");
  stall(800);
  expect(registerUnknown).toThrow("this replica was paused");
  stall(2_200);
  expect(registerUnknown).toThrow("this replica was paused");
  await cluster.pass(1_000, 250);
  expect(registerUnknown).toThrow("this replica was paused");
  await cluster.pass(1_000, 250);
  stall(3_000);
  expect(registerUnknown().instance.registrationId).toBe("second");
});
