import type { MetricsBuilder } from "../../shared/core/metrics-text.ts";
import type { ServiceKey } from "../../shared/core/names.ts";
import type { RouteTraffic } from "./traffic-report.ts";

/** @param prefix `weir_agent_route` for one agent, `weir_route` for the agents of a replica */
export function writeRouteMetrics(
  text: MetricsBuilder,
  prefix: string,
  routes: Iterable<readonly [ServiceKey, RouteTraffic]>,
): void {
  const rows = Array.from(routes, ([service, counts]) => ({
    labels: { service, rule: counts.rule, backend: counts.backend },
    counts,
  }));
  text.counter(
    `${prefix}_requests_total`,
    "Request attempts by service, routing rule, backend and outcome, excluding cancelled attempts.",
    rows.flatMap(({ labels, counts }) => [
      { labels: { ...labels, code_class: "success" }, value: counts.succeeded },
      { labels: { ...labels, code_class: "failure" }, value: counts.failed },
    ]),
  );
  text.counter(
    `${prefix}_request_seconds_total`,
    "Total duration of request attempts, by service, routing rule and backend.",
    rows.map(({ labels, counts }) => ({ labels, value: counts.latencySumMs / 1_000 })),
  );
}
