import { expect, test } from "vitest";
import {
  aControlPlane,
  aRegisterInput,
  TestAgent,
} from "../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../test/support/determinism/fake-clock.ts";
import { aLeaseKey } from "../../../test/support/registry/builders.ts";

/** Two agents have one id, as on machines with the same host name. The first one loses its stream. */
function aTwinIsLost(firstRun: string, secondRun: string) {
  const clock = new FakeClock();
  const plane = aControlPlane(clock);
  clock.advance(10);
  for (const id of ["a", "b"]) {
    plane.replica.register(aRegisterInput({ id, registrationId: `r${id}` as never }));
  }
  clock.advance(10);
  const first = new TestAgent(plane, "twin", true, [], firstRun).watch();
  const second = new TestAgent(plane, "twin", true, [], secondRun).watch();
  for (const agent of [first, second]) agent.ack();
  first.session.closed(false);
  return { plane, second };
}

test.each([
  { first: "1", second: "2", pending: ["twin disconnected"], states: ["synced", "disconnected"] },
  { first: "1", second: "1", pending: [], states: ["synced"] },
  // Agents that send no run id.
  { first: "", second: "", pending: [], states: ["synced"] },
])(
  "of two agents with one id, run '$first' disconnects and run '$second' stays connected, so a drain waits for $pending",
  async ({ first, second: run, pending, states }) => {
    const { plane, second } = aTwinIsLost(first, run);
    expect(plane.watches.agentViews().map(({ id, state }) => `${id} ${state}`)).toEqual(
      states.map((state) => `twin ${state}`),
    );
    const waits = new AbortController();
    const draining = plane.replica.drain(aLeaseKey("a"), 60_000, waits.signal);
    await new Promise(setImmediate);
    second.ack();
    second.inFlight("a", "ra", 0);
    await new Promise(setImmediate);
    waits.abort();
    const result = await draining;
    expect(result.pending.map(({ agentId, kind }) => `${agentId} ${kind}`)).toEqual(pending);
    expect(result.outcome).toBe(pending.length === 0 ? "safe" : "deadline");
  },
);
