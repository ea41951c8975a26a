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
import type { ServiceEntry } from "../../../proxy/upstream/service-table.ts";
import { formatMetrics } from "../../../shared/core/metrics-text.ts";

function anAgent(wantsAll: boolean) {
  const watching = startOrdersWatch({ wantsAll, services: wantsAll ? [] : ["orders"] });
  watching.table.apply(aSnapshot([ENDPOINT_A, ENDPOINT_B]), TEST_EPOCH);
  const lines = () => metricsText(agentMetricsOf(watching)).match(/^.*default\/orders.*$/gm) ?? [];
  return { ...watching, lines };
}

const NO_RETRIES = 'weir_agent_retries_total{service="default/orders"} 0';

test("an agent that watches all services has only gauges for a service until it calls it", () => {
  const { table, lines } = anAgent(true);
  expect(lines()).toEqual([
    'weir_agent_held_endpoints{service="default/orders"} 0',
    'weir_agent_endpoints{service="default/orders"} 2',
    'weir_agent_candidates{service="default/orders"} 2',
    'weir_agent_ejected_endpoints{service="default/orders"} 0',
  ]);
  upstreamOf(table).stats.requests.add("", "", { outcome: "refused", cause: "limit:a" }, 0);
  expect(lines()).toContain(NO_RETRIES);
});

test("a service that an agent watches by name has counters before its first call", () => {
  expect(anAgent(false).lines()).toContain(NO_RETRIES);
});

test("the counters of a service stay when the only worker that called it exits", () => {
  const { table, lines } = anAgent(true);
  const release = table.follow([...table.entries()][0] as ServiceEntry, () => undefined);
  expect(lines()).toContain(NO_RETRIES);
  release();
  expect(lines()).toContain(NO_RETRIES);
});

test("an endpoint that leaves and returns during a scrape repeats no series", () => {
  const agent = anAgent(false);
  let [page, returnCount] = ["", 0];
  for (const piece of formatMetrics(agentMetricsOf(agent))) {
    page += piece;
    if (!piece.includes('endpoint="a"') || returnCount > 9) continue;
    returnCount++;
    for (const endpoints of [[ENDPOINT_B], [ENDPOINT_B, ENDPOINT_A]])
      upstreamOf(agent.table).update(endpoints);
  }
  const series = page.match(/^\w.*(?= )/gm) ?? [];
  expect(returnCount).toBeGreaterThan(0);
  expect(series).toEqual([...new Set(series)]);
});
