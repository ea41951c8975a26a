import { expect, test } from "vitest";
import { FakeClock } from "../../../../test/support/determinism/fake-clock.ts";
import { ComposeDeploys } from "./compose-deploys.ts";

function aContainer(service: string, state: string) {
  return {
    membership: { service },
    container: { project: "shop", composeService: service, state, dependsOn: [] },
    isRegistered: state === "running",
    isStopping: service === "proxy",
    awaitsStopSignal: true,
    openRequests: () => [],
  };
}

test.each([
  ["running", "front", true],
  ["created", "front", false],
  ["running", "proxy", false],
])(
  "with a dependency that is %s, and %s leaving the mesh, a stopping proxy waits for its callers: %s",
  async (state, leaving, waits) => {
    const calls = new Map([
      ["front", ["proxy"]],
      ["proxy", ["db"]],
    ]);
    const proxies = {
      all: [],
      callGraph: () => calls,
      calledBy: (service: string) => (calls.get(service) ?? []).map((key) => ({ key })),
    };
    const proxy = aContainer("proxy", "running");
    const all = [aContainer("front", "running"), proxy, aContainer("db", state)];
    const clock = new FakeClock();
    const deploys = new ComposeDeploys(
      { clock, proxies, config: () => ({ drainDeadline: 10_000 }) } as never,
      new Map(all.map((one) => [one.membership.service, one])) as never,
      new Map([["plain", aContainer(leaving, "created")]]) as never,
    );
    let isOver = false;
    void deploys.waitForCallers(proxy as never, 5_000).then(() => {
      isOver = true;
    });
    await new Promise(setImmediate);
    expect(!isOver).toBe(waits);
  },
);
