import type { MetricsBuilder } from "../../../shared/core/metrics-text.ts";
import { writeConnectionMetrics } from "../../../telemetry/core/connection-metrics.ts";
import { LATENCY_BOUNDS_MS, toWholeBuckets } from "../../../telemetry/core/latency-histogram.ts";
import { writeRouteMetrics } from "../../../telemetry/core/route-metrics.ts";
import type { TrafficStore } from "../../../telemetry/core/traffic-store.ts";

const BOUNDS_SECONDS = LATENCY_BOUNDS_MS.map((ms) => ms / 1_000);

/**
 * Writes the per-service metrics that agents report, so that agents need not be scraped. Each replica counts only its
 * own agents' reports, so sum over the replicas for mesh totals.
 */
export function writeTrafficMetrics(
  text: MetricsBuilder,
  store: TrafficStore,
  nowMs: number,
): void {
  const services = store.services().map(([key, { totals }]) => [key, totals.attempts] as const);
  text.counter(
    "weir_service_requests_total",
    "Request attempts that agents sent, by service and outcome. Failures include 5xx responses, rejections by the mesh and timeouts.",
    services.flatMap(([service, { succeeded, failed, cancelled }]) => [
      { labels: { service, code_class: "success" }, value: succeeded },
      { labels: { service, code_class: "failure" }, value: failed },
      { labels: { service, code_class: "cancelled" }, value: cancelled },
    ]),
  );
  text.histogram(
    "weir_service_request_duration_seconds",
    "Duration of the request attempts that agents sent, excluding cancelled attempts.",
    BOUNDS_SECONDS,
    services.map(([service, { latency, latencySumMs }]) => ({
      labels: { service },
      counts: toWholeBuckets(latency).latency,
      sum: latencySumMs / 1_000,
    })),
  );
  text.counter(
    "weir_unknown_service_requests_total",
    "Requests to names that no service has. At most 20 names have their own series, and further names count as (other).",
    store.unknown.calls(nowMs).map(({ name, total }) => ({ labels: { name }, value: total })),
  );
  const routes = store
    .services()
    .flatMap(([key, stats]) => stats.routes.totals().map((counts) => [key, counts] as const));
  writeRouteMetrics(text, "weir_route", routes);
  writeConnectionMetrics(
    text,
    "weir_service",
    store.services().map(([key, { totals }]) => [key, totals.connections(nowMs)]),
  );
}
