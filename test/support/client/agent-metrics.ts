import { agentMetrics } from "../../../src/apps/agent/admin/metrics.ts";
import type { MetricFamily } from "../../../src/shared/core/metrics-text.ts";
import type { startOrdersWatch } from "./watching.ts";

/** Returns the metrics of an agent that has only this service table. */
export function agentMetricsOf({
  table,
  clock,
  watch,
}: ReturnType<typeof startOrdersWatch>): MetricFamily[] {
  return agentMetrics({
    version: "test",
    nowMs: clock.nowMs(),
    watch: watch.state,
    lastHeardAtMs: undefined,
    ...table.measured(),
    inFlight: 0,
    process: {
      residentBytes: 0,
      cpuSeconds: 0,
      uptimeSeconds: 0,
      openFiles: 0,
      openFilesLimit: 0,
      admission: {},
      isOverloaded: false,
    },
  });
}
