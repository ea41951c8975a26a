import { beforeEach, expect, test } from "vitest";
import {
  aControlPlane,
  aRegisterInput,
  TestAgent,
} from "../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../test/support/determinism/fake-clock.ts";
import type { ControlPlane } from "../../apps/control-plane/start.ts";
import type { OriginPosition } from "../../shared/core/version-vector.ts";
import { LOST_CHANGES_TIMEOUT_MS } from "../core/replica-knowledge.ts";
import { CATCH_UP_TIMEOUT_MS } from "./deferred-subscriptions.ts";

const SEEN: OriginPosition[] = [{ replicaId: "r2", epoch: 5, sequence: 9 }];

/** The replica's calls of `whenCaughtUp`, answered by the test. */
let asked: {
  readonly seen: readonly OriginPosition[];
  readonly timeoutMs: number;
  readonly answer: (isCaughtUp: boolean) => Promise<void>;
}[];
let plane: ControlPlane;

beforeEach(() => {
  asked = [];
  const clock = new FakeClock();
  const whenCaughtUp = (seen: readonly OriginPosition[], timeoutMs: number) =>
    new Promise<boolean>((resolve) => {
      const answer = async (isCaughtUp: boolean) => {
        resolve(isCaughtUp);
        await new Promise((done) => setImmediate(done));
      };
      asked.push({ seen, timeoutMs, answer });
    });
  plane = aControlPlane(clock, { whenCaughtUp });
  clock.advance(10);
  plane.replica.register(aRegisterInput({ id: "a", registrationId: "r-a" as never }));
  clock.advance(10);
});

const agentThatSaw = (seen: readonly OriginPosition[]) =>
  new TestAgent(plane, "agent", true, seen).watch();

test("a replica answers an agent at once if the agent has seen no changes at other replicas", () => {
  expect(agentThatSaw([]).updateLines).toEqual(["snapshot>1 +a:healthy"]);
  expect(asked).toEqual([]);
});

test("an agent that is ahead of the replica waits, and gets a settled first update if the replica catches up in time", async () => {
  const agent = agentThatSaw(SEEN);
  expect(agent.updateLines).toEqual([]);
  expect(asked).toMatchObject([{ seen: SEEN, timeoutMs: CATCH_UP_TIMEOUT_MS }]);
  await asked[0]?.answer(true);
  expect(agent.updateLines).toEqual(["snapshot>1 +a:healthy"]);
  expect(asked).toHaveLength(1);
});

test("the first update after a replica has caught up includes changes that were still waiting to be batched", async () => {
  const agent = agentThatSaw(SEEN);
  plane.replica.register(aRegisterInput({ id: "b", registrationId: "r-b" as never }));
  plane.replica.register(aRegisterInput({ id: "c", registrationId: "r-c" as never }));
  await asked[0]?.answer(true);
  // Two chunks of one snapshot.
  expect(agent.updateLines).toEqual(["snapshot>3 +a:healthy +b:healthy", "snapshot>3 +c:healthy"]);
});

test("a replica that lags behind an agent marks its updates as not settled until it has caught up", async () => {
  const agent = agentThatSaw(SEEN);
  const other = agentThatSaw([]);
  await asked[0]?.answer(false);
  expect(agent.updateLines).toEqual(["snapshot>1 +a:healthy unsettled"]);
  plane.replica.register(aRegisterInput({ id: "b", registrationId: "r-b" as never }));
  expect(agent.updateLines.at(-1)).toBe("delta 1>2 +b:healthy unsettled");
  expect(other.updateLines.at(-1)).toBe("delta 1>2 +b:healthy");
  expect(asked[1]).toMatchObject({ seen: SEEN, timeoutMs: LOST_CHANGES_TIMEOUT_MS });
  await asked[1]?.answer(true);
  expect(agent.updateLines.at(-1)).toBe("resumed>2");
  expect(other.updateLines).toHaveLength(2);
});

test("a replica stops waiting for changes that never arrive, and sends the agent a settled update", async () => {
  const agent = agentThatSaw(SEEN);
  await asked[0]?.answer(false);
  await asked[1]?.answer(false);
  expect(agent.updateLines).toEqual(["snapshot>1 +a:healthy unsettled", "resumed>1"]);
});

test("an agent that unsubscribes while the replica catches up gets no further updates for that service", async () => {
  const agent = agentThatSaw(SEEN);
  agent.session.unsubscribe([{ namespace: "default", service: "orders", resume: undefined }]);
  await asked[0]?.answer(true);
  // The deferred subscribe and unsubscribe have both run, so no further update follows.
  const count = agent.updateLines.length;
  plane.replica.register(aRegisterInput({ id: "b", registrationId: "r-b" as never }));
  expect(agent.updateLines).toHaveLength(count);
});

test("a stream that ends while the replica catches up leaves no watch behind", async () => {
  const agent = agentThatSaw(SEEN);
  agent.session.closed(false);
  await asked[0]?.answer(false);
  await asked[1]?.answer(true);
  expect(agent.updateLines).toEqual([]);
  expect(plane.admin.status().watchCount).toBe(0);
});

test("deferred subscriptions count towards the subscription limit", () => {
  const agent = agentThatSaw(SEEN);
  const thousand = Array.from({ length: 1_000 }, (_, i) => ({
    namespace: "default",
    service: `s-${i}`,
    resume: undefined,
  }));
  for (let i = 0; i < 9; i++) expect(agent.session.subscribe(thousand)).toEqual([]);
  expect(agent.session.subscribe(thousand)).toEqual(thousand.slice(-1));
});
