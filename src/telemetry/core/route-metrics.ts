import type { MetricsBuilder } from "../../shared/core/metrics-text.ts";
import type { ServiceKey } from "../../shared/core/names.ts";
import type { RouteTraffic } from "./traffic-report.ts";

/** @param prefix `weir_agent_route` for one agent, `weir_route` for the agents of a replica */
export function writeRouteMetrics<Service extends { readonly key: ServiceKey }>(
  text: MetricsBuilder,
  prefix: string,
  services: readonly Service[],
  routesOf: (service: Service) => readonly RouteTraffic[],
): void {
  const rows = () =>
    services.values().flatMap((one) =>
      routesOf(one).map((route) => ({
        labels: { service: one.key, rule: route.rule, backend: route.backend },
        route,
      })),
    );
  text.counterBy(
    `${prefix}_requests_total`,
    "Request attempts by service, routing rule, backend and outcome, excluding cancelled attempts.",
    "code_class",
    ["success", "failure"],
    rows().map(({ labels, route }) => ({
      labels,
      counts: { success: route.succeeded, failure: route.failed },
    })),
  );
  text.counter(
    `${prefix}_request_seconds_total`,
    "Total duration of request attempts, by service, routing rule and backend.",
    rows().map(({ labels, route }) => ({ labels, value: route.latencySumMs / 1_000 })),
  );
}
