import { expect, test } from "vitest";
import { aControlPlane, aRegisterInput } from "../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../test/support/determinism/fake-clock.ts";
import { aLeaseKey } from "../../test/support/registry/builders.ts";
import type { ServiceAgent } from "./core/drain-state/drain-barrier.ts";
import type { ServiceView } from "./core/service-view.ts";
import type { DiscoveryForFollowers, Follower } from "./follower.ts";

/** A minimal follower with one agent, which records every change and reports its requests in flight. */
class OneAgent implements Follower {
  readonly told: string[] = [];
  readonly #discovery: DiscoveryForFollowers;
  #agent: ServiceAgent = { agentId: "envoy", ackedVersion: -1, inFlightTo: () => undefined };

  constructor(discovery: DiscoveryForFollowers) {
    this.#discovery = discovery;
    discovery.follow(this);
  }

  changed(view: ServiceView): boolean {
    this.told.push(
      view
        .endpoints()
        .map(({ id, state }) => `${id} ${state}`)
        .join(", "),
    );
    return true;
  }

  agentsOf(): ServiceAgent[] {
    return [this.#agent];
  }

  says(ackedVersion: number, inFlight: number): void {
    this.#agent = { ...this.#agent, ackedVersion, inFlightTo: () => inFlight };
    this.#discovery.progressed("default/orders" as never);
  }
}

test("a drain waits for the agents of any protocol that follows service changes", async () => {
  const clock = new FakeClock();
  const { replica, discovery } = aControlPlane(clock);
  clock.advance(10);
  const follower = new OneAgent(discovery);
  for (const id of ["a", "b"])
    replica.register(aRegisterInput({ id, registrationId: `r-${id}` as never }));
  clock.advance(10);
  const ends: string[] = [];
  const drain = replica.drain(aLeaseKey("a"), 60_000, new AbortController().signal);
  void drain.then(({ outcome }) => ends.push(outcome));
  for (const inFlight of [3, 0]) {
    await null;
    expect(ends).toEqual([]);
    follower.says(discovery.version, inFlight);
  }
  expect((await drain).outcome).toBe("safe");
  expect(follower.told).toEqual(["a healthy", "a healthy, b healthy", "a draining, b healthy"]);
});
