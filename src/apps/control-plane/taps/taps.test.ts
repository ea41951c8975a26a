import { beforeEach, expect, test } from "vitest";
import { aRegisterInput } from "../../../../test/support/control-plane/control-plane.ts";
import { FakeCluster } from "../../../../test/support/replication/fake-cluster.ts";
import { aServiceCounters, aTappedRequest } from "../../../../test/support/telemetry/tapped.ts";
import type { WatchHello } from "../../../discovery/watch-service.ts";
import { NO_LOCALITY } from "../../../shared/core/instance.ts";
import type { MeshError } from "../../../shared/core/mesh-error.ts";
import {
  type AgentTapRequest,
  type AgentTapResponse,
  NOTHING_TAPPED,
  type TapBatch,
  type TapQuery,
} from "../../../telemetry/core/tap/tap.ts";
import type { ControlPlane } from "../start.ts";

let cluster: FakeCluster;
let one: ControlPlane;
let two: ControlPlane;

beforeEach(async () => {
  cluster = new FakeCluster();
  one = cluster.replica("one");
  two = cluster.replica("two");
  await cluster.pass(5_000, 50);
});

/** Connects an agent that answers every tap poll with one request. `calling()` subscribes it to `orders`. */
function agentAt(plane: ControlPlane, agentId: string, hello: Partial<WatchHello> = {}) {
  const about = { isDataPlane: true, locality: NO_LOCALITY, softwareVersion: "1", peer: "p" };
  const nothing = (): void => undefined;
  const session = plane.watches.open(
    { ...about, agentId, capabilities: ["tap"], ...hello },
    {
      send: () => true,
      heartbeat: nothing,
      drain: nothing,
      end: nothing,
      tap(question) {
        agent.questions.push(question);
        if (agent.answer === undefined) return;
        session.answerTap({
          ...NOTHING_TAPPED,
          problem: "",
          ...agent.answer,
          number: question.number,
        });
      },
    },
  );
  const agent = {
    session,
    questions: [] as AgentTapRequest[],
    answer: { requests: [aTappedRequest()] } as Partial<AgentTapResponse> | undefined,
    calling() {
      session.subscribe([{ namespace: "default", service: "orders", resume: undefined }]);
      return agent;
    },
  };
  return agent;
}

function start(query: Partial<TapQuery> = {}): Promise<TapBatch> {
  const usual = { tapId: "t", namespace: "", service: "orders", agentId: "" };
  return one.access.taps.poll(
    { name: "anonymous", peer: "p" },
    { ...usual, onlyFailed: false, counts: false, ...query },
  );
}

async function ended<T>(running: Promise<T>): Promise<T> {
  let isOver = false;
  const end = (): void => {
    isOver = true;
  };
  running.then(end, end);
  while (!isOver) await cluster.pass(10);
  return running;
}

const poll = (query: Partial<TapQuery> = {}): Promise<TapBatch> => ended(start(query));
const gaps = async (): Promise<string[]> => (await poll()).gaps.map(({ message }) => message);

test("a tap collects requests from the agents of all replicas", async () => {
  agentAt(one, "a").calling();
  const refused = aTappedRequest({ outcome: "refused", refusedBy: "access" });
  agentAt(two, "b", { served: ["default/orders"] }).answer = { requests: [refused] };
  const { requests, ...rest } = await poll();
  expect(requests).toEqual([aTappedRequest({ agent: "a" }), { ...refused, agent: "b" }]);
  expect(rest).toEqual({ agentIds: ["a", "b"], gaps: [], leftOut: 0, services: [] });
  expect((await poll({ agentId: "b" })).agentIds).toEqual(["b"]);
});

test("a tap sums the request counts of the agents at all replicas", async () => {
  agentAt(one, "a").calling().answer = { services: [aServiceCounters({ "o-1": 10 })] };
  agentAt(two, "b").calling().answer = { services: [aServiceCounters({ "o-1": 5, "o-2": 1 })] };
  expect((await poll({ service: "", counts: true })).services).toMatchObject([
    { service: "default/orders", begun: 16, endpoints: [{ begun: 15 }, { begun: 1 }] },
  ]);
});

test("a tap polls an agent that has not called the service yet, but omits the agent from its result", async () => {
  agentAt(one, "a").calling();
  const [idle, silent] = [agentAt(two, "idle"), agentAt(two, "silent")];
  idle.answer = {};
  silent.answer = undefined;
  expect(await poll()).toMatchObject({ agentIds: ["a"], gaps: [] });
  expect(idle.questions).toMatchObject([{ query: { namespace: "default", service: "orders" } }]);
});

test("a tap reports the agents that it cannot observe", async () => {
  const old = agentAt(one, "old", { capabilities: [] }).calling();
  agentAt(two, "silent").calling().answer = undefined;
  agentAt(two, "full").calling().answer = { problem: "it has 20 taps already" };
  agentAt(two, "lost").calling().session.closed(false);
  expect(await gaps()).toEqual([
    expect.stringMatching(/^agent old cannot be tapped/),
    "agent silent does not answer",
    "agent full refuses: it has 20 taps already",
    "agent lost has lost its connection to replica two",
  ]);
  expect(old.questions).toEqual([]);
});

test("a tap reports incomplete results during a network partition", async () => {
  agentAt(two, "b").calling();
  cluster.network.partition(["one"], ["two"]);
  one.replica.register(aRegisterInput());
  expect(await gaps()).toEqual([expect.stringMatching(/^replica two does not answer/)]);
  await cluster.pass(60_000, 100);
  expect(await gaps()).toContainEqual(expect.stringMatching(/^replica one is cut off/));
  cluster.network.calm();
  await cluster.pass(15_000, 100);
  agentAt(two, "c").calling();
  expect((await poll()).agentIds).toContain("c");
  expect((await gaps()).join()).not.toContain("replica");
});

test("a tap reports that agents may be missing at a replica that has just started", async () => {
  cluster.replica("new", "new", { settleAfterMs: 30_000 });
  await cluster.pass(1_500);
  agentAt(one, "a").calling();
  expect(await gaps()).toEqual([expect.stringMatching(/^replica new has not settled/)]);
});

test("a tap limits the number of requests that it accepts from one agent", async () => {
  const requests = Array.from({ length: 1_000 }, () => aTappedRequest());
  agentAt(one, "a").calling().answer = { requests };
  agentAt(one, "b").calling();
  const seen = await poll();
  expect([seen.requests.length, seen.leftOut]).toEqual([101, 900]);
});

test("a tap polls at most twice a second, and never concurrently", async () => {
  agentAt(one, "a").calling();
  const startMs = cluster.clock.nowMs();
  for (let i = 0; i < 4; i++) await poll();
  expect(cluster.clock.nowMs() - startMs).toBeGreaterThanOrEqual(1_500);
  const running = start();
  await expect(start()).rejects.toThrow("the last look of this tap has not ended");
  await ended(running);
});

test("a replica allows 20 taps, and abandoned taps expire", async () => {
  agentAt(one, "a").calling();
  await ended(Promise.all(Array.from({ length: 20 }, (_, i) => start({ tapId: `t${i}` }))));
  await expect(poll()).rejects.toMatchObject({ code: "LIMIT_REACHED" });
  await cluster.pass(5_100, 100);
  expect((await poll()).agentIds).toEqual(["a"]);
});

test.each([
  [{ service: "nothing" }, "SERVICE_NOT_FOUND", "default/nothing"],
  [{ service: "" }, "INVALID_ARGUMENT", "service"],
  [{ service: "Or ders" }, "INVALID_ARGUMENT", "is not a name"],
  [{ tapId: "" }, "INVALID_ARGUMENT", "tap_id"],
  [{ agentId: "a b" }, "INVALID_ARGUMENT", "agent_id"],
])("the tap query %o is rejected with %s", async (query, code, text) => {
  const error = await poll(query).catch((refusal: MeshError) => refusal);
  expect(error).toMatchObject({ code, message: expect.stringContaining(text) });
});
