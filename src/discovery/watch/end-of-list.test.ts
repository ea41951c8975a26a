import { expect, test } from "vitest";
import {
  aControlPlane,
  aRegisterInput,
  TestAgent,
} from "../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../test/support/determinism/fake-clock.ts";

function startReplica(settleAfterMs: number) {
  const clock = new FakeClock();
  const plane = aControlPlane(clock, { settleAfterMs });
  const register = (service: string, id = "a"): void => {
    plane.replica.register(aRegisterInput({ service, id }));
    clock.advance(10);
  };
  const agent = new TestAgent(plane, "agent");
  const answered = (): string[] => [...new Set(agent.updates.map(({ service }) => service))];
  return { plane, register, agent, answered };
}

test.each([0, 30_000])(
  "a name that is subscribed after all services is answered after them, and before new ones (settling: %i ms)",
  (settleAfterMs) => {
    const { register, agent, answered } = startReplica(settleAfterMs);
    for (const service of ["one", "two", "three"]) register(service);
    agent.canTake = false;
    agent.session.subscribeAll();
    agent.watch("marker");
    for (let round = 0; round < 5; round++) {
      register(`new-${round}`);
      if (round === 0) register("three", "b");
      agent.session.writable();
    }
    expect(answered().slice(0, 5)).toEqual(["one", "two", "three", "marker", "new-0"]);
  },
);

test("a replica that awaits its peers answers that name only after their services", () => {
  const { plane, register, agent, answered } = startReplica(30_000);
  plane.discovery.awaitsPeers = true;
  agent.session.subscribeAll();
  agent.watch("marker");
  register("of-a-peer");
  expect(answered()).toEqual(["of-a-peer"]);
  plane.discovery.stopAwaitingPeers();
  expect(answered()).toEqual(["of-a-peer", "marker"]);
});

test("the services of peers also precede a name that flow control has held back", () => {
  const { plane, register, agent, answered } = startReplica(30_000);
  plane.discovery.awaitsPeers = true;
  for (const service of ["one", "two"]) register(service);
  agent.canTake = false;
  agent.session.subscribeAll();
  agent.watch("marker");
  register("of-a-peer");
  plane.discovery.stopAwaitingPeers();
  for (let round = 0; round < 4; round++) agent.session.writable();
  expect(answered()).toEqual(["one", "two", "of-a-peer", "marker"]);
});
