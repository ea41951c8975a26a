import { setImmediate as turn } from "node:timers/promises";
import { expect, test } from "vitest";
import { TestConsul } from "../../test/support/control-plane/consul-listener.ts";
import { aControlPlane, aRegisterInput } from "../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../test/support/determinism/fake-clock.ts";
import { ReplicaPair } from "../../test/support/replication/replica-pair.ts";
import { noRegistryStore } from "./store/no-registry-store.ts";

test.each(["owner", "other"])(
  "a deregistration sent to the %s replica is written once to the owner's journal",
  async (taker) => {
    const pair = new ReplicaPair();
    const kinds: string[] = [];
    const appendJournal = async ({ kind }: { kind: string }) => void kinds.push(kind);
    const store = { ...noRegistryStore, appendJournal };
    const cluster = pair.join("owner");
    const owner = new TestConsul(
      aControlPlane(pair.clock, { replicaId: "owner", cluster, store }),
      pair.clock,
    );
    const other = new TestConsul(pair.start("other"), pair.clock);
    await pair.pass(1_000);
    await owner.put("/v1/agent/service/register", { ID: "a", Name: "web", Port: 80 });
    await pair.pass(1_000);
    await (taker === "owner" ? owner : other).put("/v1/agent/service/deregister/a");
    await pair.pass(1_000);
    expect(kinds).toEqual(["register", "deregister"]);
  },
);

test("a registration waits for the journal once, and not for long if the disk hangs or fails", async () => {
  const clock = new FakeClock();
  const writes: PromiseWithResolvers<void>[] = [];
  const appendJournal = () =>
    writes[writes.push(Promise.withResolvers()) - 1]?.promise as Promise<void>;
  const { keepsNothing: _, ...others } = noRegistryStore;
  const { replica } = aControlPlane(clock, { store: { ...others, appendJournal } });
  const done: string[] = [];
  for (const id of ["written", "written", "failing", "hanging"])
    void replica.trySave(replica.register(aRegisterInput({ id })))?.then(() => done.push(id));
  await turn();
  expect([writes.length, done]).toEqual([3, []]);
  writes[0]?.resolve();
  writes[1]?.reject(new Error("no space left on device"));
  await turn();
  expect(done).toEqual(["written", "written", "failing"]);
  clock.advance(1_000);
  await turn();
  expect(done.at(-1)).toBe("hanging");
});
