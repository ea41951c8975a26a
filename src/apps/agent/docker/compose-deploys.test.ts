import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { FakeClock } from "../../../../test/support/determinism/fake-clock.ts";
import { ComposeDeploys } from "./compose-deploys.ts";

const aMember = (service: string) => ({
  container: { project: "shop", composeService: service, state: "running" },
  membership: { service },
  isRegistered: true,
  awaitsStopSignal: true,
});

test.for([
  ["web", false],
  ["another service", true],
] as const)(
  "with a replacement for %s outside the mesh, a stopping web waits for its caller: %s",
  async ([replaced, waits]) => {
    const [clock, nginx, web] = [new FakeClock(), aMember("nginx"), aMember("web")];
    const proxies = { all: [], calledBy: () => [], callGraph: () => new Map([["nginx", ["web"]]]) };
    const replacement = { project: "shop", composeService: replaced, state: "created" };
    const deploys = new ComposeDeploys(
      { clock, proxies, config: () => ({ drainDeadline: 30_000 }) } as never,
      new Map(Object.entries({ nginx, web })) as never,
      new Map([["plain", { container: replacement }]]) as never,
    );
    const stopped = deploys.waitForCallers(web as never, 10_000).then(() => false);
    expect(await Promise.race([stopped, nextTurn(true)])).toBe(waits);
  },
);
