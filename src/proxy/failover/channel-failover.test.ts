import { expect, test } from "vitest";
import { FakeClock } from "../../../test/support/determinism/fake-clock.ts";
import { aFailoverAgent, meshEndpoints } from "../../../test/support/proxy/failover-agent.ts";
import { invariant } from "../../shared/core/invariant.ts";
import { ChannelBalancer } from "../upstream/channel-balancer.ts";

test.each([
  ["fails over if no other instance has responded", false, "us0"],
  ["stays local if another instance has responded", true, undefined],
])("a refused trial call %s", async (_, hasResponded, foreignId) => {
  const { plane, publish, pass } = aFailoverAgent();
  publish("orders", meshEndpoints("eu", 2), {
    Failover: { targets: [{ service: "default/orders--us" }] },
  });
  publish("orders--us", meshEndpoints("us", 1), {
    Import: { region: "us", service: "default/orders", callers: ["*"] },
  });
  const { table, ejections } = plane;
  const clock = new FakeClock();
  const options = { table, ejections, clock, random: () => 0, namespace: "default" };
  const channel = new ChannelBalancer(options).open(undefined, "orders");
  const dead = channel?.pick([]);
  const other = dead && channel?.pick([dead]);
  invariant(channel !== undefined && dead !== undefined && other !== undefined, "two instances");
  const aCall = () => ({ path: "/", header: () => "" });
  channel.streamRefused(dead, aCall());
  clock.advance(3_000);
  await pass(3_000);
  if (hasResponded) other.end("success", other.begin(), undefined);
  const trial = aCall();
  channel.streamRefused(dead, trial);
  expect(channel.pickForeign([], trial, undefined)).toEqual(
    foreignId && expect.objectContaining({ id: foreignId }),
  );
});
