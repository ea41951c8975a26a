import { formatMetrics, type MetricFamily } from "../../../src/shared/core/metrics-text.ts";

export function metricsText(families: readonly MetricFamily[]): string {
  return [...formatMetrics(families)].join("");
}
