import { expect, test } from "vitest";
import { aControlPlane, TestAgent } from "../../../../test/support/control-plane/control-plane.ts";
import {
  registerOrders,
  XdsTestClient,
} from "../../../../test/support/control-plane/xds-client.ts";
import { FakeClock } from "../../../../test/support/determinism/fake-clock.ts";
import { Cluster } from "../../../gen/envoy/config/cluster/v3/cluster.ts";
import { AGENT_CAPABILITIES } from "../../../shared/core/capabilities.ts";
import { serviceKey } from "../../../shared/core/names.ts";
import type { ControlPlane } from "../start.ts";

const ORDERS = serviceKey("default", "orders");
const ANY = { etag: "", isValidateOnly: false, requestId: "", changedBy: "ann" };

function apply(plane: ControlPlane, spec: object) {
  const resource = { kind: "Policy", namespace: "default", name: "orders", etag: "", source: "" };
  return plane.resources.apply([{ ...resource, spec: JSON.stringify(spec) }], ANY);
}

function withOrders() {
  const clock = new FakeClock();
  const plane = aControlPlane(clock, { settleAfterMs: 0 });
  for (const i of [1, 2]) registerOrders(plane, i);
  clock.advance(10);
  return { plane, clock };
}

test("`ejection` must be a boolean, and survives changes of the balancing", async () => {
  const { plane } = withOrders();
  await expect(apply(plane, { ejection: "off" })).rejects.toThrow(/ejection/);
  await apply(plane, { ejection: false });
  const caller = { name: "ann", peer: "" };
  await plane.access.policies.apply(
    caller,
    { namespace: "default", service: "orders", balancing: "random" },
    ANY,
  );
  await plane.access.policies.delete(caller, ORDERS, ANY);
  expect(plane.replica.resolve(ORDERS).resources).toMatchObject([
    { kind: "Policy", spec: '{"ejection":false}' },
  ]);
});

test.each([
  [false, "a custom", ["its release reads no resources; upgrade it"]],
  [true, "a custom", []],
  [false, "a current", []],
])(
  "with `ejection: %s`, %s agent is pending for the reasons %j",
  async (ejection, release, expected) => {
    const { plane } = withOrders();
    const capabilities = release === "a current" ? AGENT_CAPABILITIES : [];
    const agent = new TestAgent(plane, "web", true, [], "", { capabilities }).watch();
    await apply(plane, { ejection });
    const view = plane.replica.resolve(ORDERS);
    agent.session.acknowledge(
      (["service", "endpoints"] as const).map((type) => {
        const version = type === "service" ? view.serviceVersion : view.version;
        const nonce = { type, namespace: "default", service: "orders", version, chunk: 0 };
        return { nonce, rejected: [], digestMismatch: false, held: false };
      }),
    );
    const name = { kind: "Policy", namespace: "default", name: "orders" };
    const limits = { deadlineMs: 0, signal: new AbortController().signal };
    const { pending } = await plane.access.resources.wait(
      { name: "ann", peer: "" },
      name,
      1,
      limits,
    );
    expect(pending.map(({ detail }) => detail)).toEqual(expected);
  },
);

test.each([
  ["envoy", "consecutive5xx", [5, undefined, 5]],
  ["gRPC Go", "enforcingFailurePercentage", [100, 0, 100]],
] as const)(
  "`ejection` switches the outlier detection of a connected %s client",
  async (userAgent, field, expected) => {
    const { plane, clock } = withOrders();
    const client = new XdsTestClient(plane, { userAgent }).ask("cluster", ORDERS);
    for (const ejection of [false, true]) {
      clock.advance(1_000);
      client.ack("cluster");
      await apply(plane, { ejection });
    }
    clock.advance(1_000);
    const clusters = client.answers.flatMap(({ resources }) =>
      resources.map((one) => Cluster.decode(one)),
    );
    expect(clusters.map(({ outlierDetection }) => outlierDetection?.[field])).toEqual(expected);
  },
);
