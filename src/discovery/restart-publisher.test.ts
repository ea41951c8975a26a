import { expect, test } from "vitest";
import { aRegisterInput, TestAgent } from "../../test/support/control-plane/control-plane.ts";
import { ReplicaPair } from "../../test/support/replication/replica-pair.ts";
import { serviceKey } from "../shared/core/names.ts";

test("another replica tells a new watcher of a restart, until the announced time has passed", async () => {
  const pair = new ReplicaPair();
  const [owner, other] = [pair.start("a"), pair.start("b")];
  await pair.pass(3_000);
  const input = aRegisterInput({ id: "o", metadata: new Map([["weir-hold", "2000"]]) });
  const { id: instanceId, registrationId } = input.instance;
  const lease = { service: serviceKey("default", "orders"), instanceId, registrationId };
  owner.replica.register(input);
  const left = owner.replica
    .drain(lease, 100, new AbortController().signal)
    .then(() => owner.replica.deregister(lease));
  await pair.pass(1_500);
  await left;
  const agent = new TestAgent(other, "late", false);
  agent.watch("orders");
  expect(agent.updates.at(-1)).toMatchObject({ kind: "absent", restarting: [{ id: "o" }] });
  await pair.pass(600);
  expect(agent.updates.at(-1)).not.toHaveProperty("restarting");
});
