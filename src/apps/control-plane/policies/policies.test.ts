import { beforeEach, expect, test } from "vitest";
import {
  aControlPlane,
  aRegisterInput,
  TestAgent,
} from "../../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../../test/support/determinism/fake-clock.ts";
import { serviceKey } from "../../../shared/core/names.ts";
import type { ControlPlane } from "../start.ts";

let clock: FakeClock;
let plane: ControlPlane;
const orders = serviceKey("default", "orders");

beforeEach(() => {
  clock = new FakeClock();
  plane = aControlPlane(clock);
  clock.advance(10);
});

const ANY = { etag: "", isValidateOnly: false, requestId: "" };
const ME = { name: "me", peer: "" };

async function overrule(balancing: string | undefined): Promise<void> {
  if (balancing === undefined) await plane.access.policies.delete(ME, orders, ANY);
  else
    await plane.access.policies.apply(
      ME,
      { namespace: "default", service: "orders", balancing },
      ANY,
    );
  clock.advance(10);
}

function register(id: string, policy?: string): void {
  const defaults = policy === undefined ? undefined : { protocol: "http2" as const, policy };
  plane.replica.register({
    ...aRegisterInput({ id, registrationId: `r-${id}` as never }),
    defaults,
  });
  clock.advance(10);
}

test("an operator's balancing policy overrides the instances' default until the policy is deleted", async () => {
  register("a", "random");
  const agent = new TestAgent(plane, "agent").watch();
  await overrule("peak_ewma");
  await overrule(undefined);
  expect(agent.defaults).toEqual([
    { protocol: "http2", policy: "random" },
    { protocol: "http2", policy: "peak_ewma" },
    { protocol: "http2", policy: "random" },
  ]);
});

test("a balancing policy for an unregistered service takes effect when the first instance registers", async () => {
  await overrule("peak_ewma");
  const agent = new TestAgent(plane, "agent").watch();
  expect(agent.updates.at(-1)?.exists).toBe(false);
  register("a");
  expect(agent.defaults).toEqual([{ protocol: "http1", policy: "peak_ewma" }]);
  expect(agent.updateLines.at(-1)).toContain("+a:healthy");
});

test("an instance's balancing default that changed under a policy takes effect when the policy is deleted", async () => {
  register("a", "random");
  await overrule("peak_ewma");
  const agent = new TestAgent(plane, "agent").watch();
  register("a", "round_robin");
  await overrule(undefined);
  expect(agent.defaults.map((defaults) => defaults?.policy)).toEqual([
    "peak_ewma",
    "peak_ewma",
    "round_robin",
  ]);
});
