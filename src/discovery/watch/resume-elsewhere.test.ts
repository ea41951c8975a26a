import { beforeEach, expect, test } from "vitest";
import {
  aControlPlane,
  aRegisterInput,
  TestAgent,
} from "../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../test/support/determinism/fake-clock.ts";
import { aLeaseKey } from "../../../test/support/registry/builders.ts";
import type { ControlPlane } from "../../apps/control-plane/start.ts";
import type { ServiceKey } from "../../shared/core/names.ts";
import { MAX_PAST_DIGESTS } from "../core/digest-history.ts";
import { EndpointSet } from "../core/endpoint-set.ts";

let clock: FakeClock;
let here: ControlPlane;
let there: ControlPlane;

beforeEach(() => {
  clock = new FakeClock();
  here = aControlPlane(clock);
  clock.advance(7);
  there = aControlPlane(clock);
  clock.advance(10);
});

function register(plane: ControlPlane, id: string, generation = 1): void {
  const of = { id, registrationId: `r-${id}` as never, generation };
  plane.replica.register(aRegisterInput(of));
  clock.advance(10);
}

/** An agent that keeps its endpoint set while it moves between replicas. */
class MovingAgent {
  readonly set = new EndpointSet();

  /** Watches at a replica, applies the updates, and disconnects. @returns a summary of each update. */
  visit(plane: ControlPlane, meanwhile: () => void = () => undefined): string[] {
    const agent = new TestAgent(plane, "mover");
    const resume = this.set.resumeToken();
    agent.session.subscribe([{ namespace: "default", service: "orders", resume }]);
    meanwhile();
    for (const update of agent.updates) this.set.apply(update, plane.watches.epoch);
    agent.session.closed(false);
    return agent.updateLines;
  }

  get ids(): string[] {
    return this.set.endpoints().map(({ id }) => id);
  }
}

test("two replicas have different epochs", () => {
  expect(there.watches.epoch).not.toBe(here.watches.epoch);
});

test("an agent that resumes at another replica needs no snapshot if both have the same endpoints", () => {
  register(here, "a");
  register(here, "b");
  // The second replica gets the same endpoints, but in another order and with other versions and generations.
  for (const id of ["x", "b", "a"]) register(there, id, 2);
  void there.replica.deregister(aLeaseKey("x", "r-x"));
  const agent = new MovingAgent();
  expect(agent.visit(here)).toEqual(["snapshot>2 +a:healthy +b:healthy"]);
  const version = there.replica.resolve("default/orders" as ServiceKey).version;
  expect(agent.visit(there, () => register(there, "c"))).toEqual([
    `resumed>${version}`,
    `delta ${version}>${version + 1} +c:healthy`,
  ]);
  expect(agent.ids).toEqual(["a", "b", "c"]);
});

test("an agent that returns to its first replica is matched by its endpoints, not by its old version number", () => {
  register(here, "a");
  register(there, "a");
  register(there, "b");
  const agent = new MovingAgent();
  agent.visit(here);
  agent.visit(there);
  register(here, "b");
  expect(agent.visit(here)).toEqual(["resumed>2"]);
  register(there, "c");
  agent.visit(there);
  expect(agent.visit(here)).toEqual(["snapshot>2 +a:healthy +b:healthy"]);
  expect(agent.ids).toEqual(["a", "b"]);
});

test("an unsettled replica removes no endpoints that it does not know from an agent until the replica has settled", () => {
  const late = aControlPlane(clock, { settleAfterMs: 5_000 });
  register(here, "a");
  register(here, "b");
  register(late, "a");
  const agent = new MovingAgent();
  agent.visit(here);
  expect(agent.visit(late)).toEqual(["snapshot>1 +a:healthy unsettled"]);
  expect(agent.ids).toEqual(["a", "b"]);
  clock.advance(5_000);
  expect(agent.visit(late)).toEqual(["resumed>1"]);
  expect(agent.ids).toEqual(["a"]);
});

test("an unsettled replica that knows no endpoints yet leaves an agent's endpoints unchanged", () => {
  const empty = aControlPlane(clock, { settleAfterMs: 30_000 });
  register(here, "a");
  const agent = new MovingAgent();
  agent.visit(here);
  expect(agent.visit(empty)).toEqual(["pending>0 unsettled"]);
  expect(agent.ids).toEqual(["a"]);
});

test("every update carries the replica's version vector from the time of encoding", () => {
  let sequence = 3;
  const positions = () => [{ replicaId: "r2", epoch: 5, sequence }];
  const plane = aControlPlane(clock, { positions });
  register(plane, "a");
  const agent = new TestAgent(plane, "agent").watch();
  sequence = 4;
  clock.advance(10);
  register(plane, "b");
  expect(agent.updates.map((update) => update.positions?.[0]?.sequence)).toEqual([3, 4]);
});

test("an agent whose endpoint set matches a recent version at the replica resumes with a delta", () => {
  for (const plane of [here, there]) {
    register(plane, "a");
    register(plane, "b");
  }
  const agent = new MovingAgent();
  agent.visit(here);
  register(there, "c");
  void there.replica.deregister(aLeaseKey("a", "r-a"));
  clock.advance(10);
  expect(agent.visit(there)).toEqual([
    "resumed>2 unsettled",
    "delta 2>4 +c:healthy -a:deregistered",
  ]);
  expect(agent.ids).toEqual(["b", "c"]);
  expect(agent.visit(there)).toEqual(["resumed>4"]);
});

test("a resuming agent gets a snapshot if its endpoints match no version that the replica remembers", () => {
  for (const plane of [here, there]) register(plane, "a");
  const agent = new MovingAgent();
  agent.visit(here);
  for (let i = 0; i <= MAX_PAST_DIGESTS; i++) register(there, `b${i}`);
  const [first] = agent.visit(there);
  expect(first).toMatch(/^snapshot>/);
});
