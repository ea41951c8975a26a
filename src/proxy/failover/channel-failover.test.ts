import { expect, test } from "vitest";
import { FakeClock } from "../../../test/support/determinism/fake-clock.ts";
import { aCall, pickFor } from "../../../test/support/mesh/channel-mesh.ts";
import { aFailoverAgent, meshEndpoints } from "../../../test/support/proxy/failover-agent.ts";
import { ChannelBalancer } from "../upstream/channel-balancer.ts";

test.each([
  ["once stays local", 1, /^eu/],
  ["twice fails over", 2, /^us0$/],
])("a call that is refused %s", (_, refusals, id) => {
  const { plane, publish } = aFailoverAgent();
  publish("orders", meshEndpoints("eu", 5), {
    Failover: { targets: [{ service: "default/orders--us" }] },
  });
  publish("orders--us", meshEndpoints("us", 1), {
    Import: { region: "us", service: "default/orders", callers: ["*"] },
  });
  const { table, ejections } = plane;
  const clock = new FakeClock();
  const options = { table, ejections, clock, random: () => 0, namespace: "default" };
  const channel = new ChannelBalancer(options).open(undefined, "orders");
  const call = aCall(channel);
  for (let i = 0; i < refusals; i++) pickFor(call).begin().end("refused", 503);
  expect(pickFor(call).endpoint.id).toMatch(id);
});
