import { expect, test } from "vitest";
import { quietLog } from "../../../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../../../test/support/determinism/fake-clock.ts";
import { aContainer } from "../../../../../test/support/docker/recorded-container.ts";
import { type Container, type SentSignal, SIGNAL } from "../core/container.ts";
import { StopGuard } from "./stop-guard.ts";

const SIGQUIT = 3;

function aGuard(changes: Partial<Container> = {}) {
  const clock = new FakeClock();
  const host = { agent: "up" as "up" | "down" | "hanging", isApiOpen: true };
  const sent: string[] = [];
  const guard = new StopGuard({
    clock,
    log: quietLog,
    engine: {
      negotiate: () => (host.isApiOpen ? Promise.resolve() : Promise.reject(new Error("closed"))),
      signal: async (_: string, signal: number) => void sent.push(`api ${signal}`),
    } as never,
    processes: { signal: (_, signal) => sent.push(`process ${signal}`) > 0 },
    isAgentResponding: () =>
      host.agent === "hanging"
        ? new Promise(() => undefined)
        : Promise.resolve(host.agent === "up"),
  });
  const container = aContainer({ startedAtMs: 0, graceMs: 10_000, ...changes });
  const reported: SentSignal[] = [];
  const report = (signal: number): void => {
    reported.push({ signal, atMs: clock.wallMs() });
    guard.update(container.id, container, [...reported]);
  };
  const sentAfter = async (ms: number): Promise<string[]> => {
    for (let passedMs = 0; passedMs <= ms; passedMs += 200) {
      if (passedMs > 0) clock.advance(200);
      await new Promise(setImmediate);
    }
    return [...sent];
  };
  return { guard, host, report, sentAfter };
}

test.each<[Partial<Container>, string[]]>([
  [{}, ["api 15"]],
  [{ imageStopSignal: SIGQUIT }, ["api 3"]],
  [{ labelledStopSignal: SIGQUIT }, ["api 3"]],
  [{ stopSignal: SIGNAL.term }, []],
  [{ isOnBridge: false, labels: {} }, []],
])("without an agent, a container with %j gets %j, once", async (changes, expected) => {
  const { host, report, sentAfter } = aGuard(changes);
  host.agent = "down";
  report(SIGNAL.cont);
  expect([await sentAfter(200), await sentAfter(20_000)]).toEqual([expected, expected]);
});

test.each(["up", "hanging"] as const)(
  "an agent that is %s gets 60 percent of the grace period",
  async (agent) => {
    const { host, report, sentAfter } = aGuard();
    host.agent = agent;
    report(SIGNAL.cont);
    expect([await sentAfter(5_800), await sentAfter(200)]).toEqual([[], ["api 15"]]);
  },
);

test.each([
  ["before", ["api 15"]],
  ["after", []],
])(
  "an agent that fails %s it has sent the signal leaves %j to the guard",
  async (when, expected) => {
    const { host, report, sentAfter } = aGuard();
    report(SIGNAL.cont);
    await sentAfter(1_000);
    if (when === "after") report(SIGNAL.term);
    host.agent = "down";
    expect(await sentAfter(400)).toEqual(expected);
  },
);

test.each([
  ["down", ["process 15"]],
  ["up", []],
] as const)(
  "at Docker's shutdown with an agent that was %s, the guard sends %j",
  async (agent, expected) => {
    const { guard, host, report, sentAfter } = aGuard();
    report(1);
    Object.assign(host, { agent, isApiOpen: false });
    const atFinish = guard.finish().then(() => sentAfter(0));
    await sentAfter(400);
    report(SIGNAL.cont);
    await sentAfter(200);
    host.agent = "down";
    await sentAfter(20_000);
    expect(await atFinish).toEqual(expected);
  },
);
