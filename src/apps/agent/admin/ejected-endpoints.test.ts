import { expect, test } from "vitest";
import { agentMetricsOf } from "../../../../test/support/client/agent-metrics.ts";
import {
  aSnapshot,
  ENDPOINT_A,
  ENDPOINT_B,
  TEST_EPOCH,
} from "../../../../test/support/client/endpoint-updates.ts";
import { startOrdersWatch, upstreamOf } from "../../../../test/support/client/watching.ts";
import { metricsText } from "../../../../test/support/telemetry/metrics-text.ts";
import { RequestTap } from "../../../proxy/telemetry/request-tap.ts";
import { adminPages } from "./pages.ts";

test("the admin port shows which endpoints this agent cannot connect to, and why", async () => {
  const watching = startOrdersWatch();
  const { table, clock, watch } = watching;
  table.apply(aSnapshot([ENDPOINT_A, ENDPOINT_B]), TEST_EPOCH);
  const upstream = upstreamOf(table);
  const load = [...upstream.loads].find(({ endpoint }) => endpoint.id === "b");
  if (load === undefined) throw new Error("b is missing");
  upstream.health.refused(load, "no connection within 250 ms", clock.nowMs());
  clock.advance(700);
  const metrics = metricsText(agentMetricsOf(watching));
  const pages = adminPages({
    backupMovesOf: () => [],
    agentId: () => "a1",
    version: "test",
    config: () => ({}),
    whyNotReady: () => [],
    metrics: () => expect.unreachable(),
    services: () => table.entries(),
    traffic: () => expect.unreachable(),
    instances: () => [],
    watch: () => watch.state,
    nowMs: () => clock.nowMs(),
    tap: new RequestTap(clock),
    inboundServices: () => [],
  });
  const { signal } = new AbortController();
  const request = { path: "/endpoints", query: new Map(), caller: { name: "", peer: "" }, signal };
  expect((await pages["/endpoints"]?.(request))?.body).toMatchObject({
    services: [
      {
        endpoints: [
          { id: "a", isPicked: true },
          {
            id: "b",
            isPicked: false,
            whyNot: "this agent cannot connect to it: no connection within 250 ms",
            ejected: { why: "no connection within 250 ms", forMs: 700 },
          },
        ],
      },
    ],
  });
  expect(metrics).toContain('weir_agent_ejected_endpoints{service="default/orders"} 1');
  expect(metrics).toContain('weir_agent_ejections_total{service="default/orders"} 1');
});
