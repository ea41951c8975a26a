import type { MetricsBuilder } from "../../../shared/core/metrics-text.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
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
  clock: Pick<Clock, "nowMs">,
): void {
  const services = store.services().map(([key, stats]) => ({ key, stats }));
  const attempts = () =>
    services.values().map(({ key, stats }) => [key, stats.totals.attempts] as const);
  text.counterBy(
    "weir_service_requests_total",
    "Request attempts that agents sent, by service and outcome. Failures include 5xx responses, rejections by the mesh and timeouts.",
    "code_class",
    ["success", "failure", "cancelled"],
    attempts().map(([service, { succeeded, failed, cancelled }]) => ({
      labels: { service },
      counts: { success: succeeded, failure: failed, cancelled },
    })),
  );
  text.histogram(
    "weir_service_request_duration_seconds",
    "Duration of the request attempts that agents sent, excluding cancelled attempts.",
    BOUNDS_SECONDS,
    attempts().map(([service, { latency, latencySumMs }]) => ({
      labels: { service },
      counts: toWholeBuckets(latency).latency,
      sum: latencySumMs / 1_000,
    })),
  );
  text.counter(
    "weir_unknown_service_requests_total",
    "Requests to names that no service has. At most 20 names have their own series, and further names count as (other).",
    store.unknown
      .calls(clock.nowMs())
      .map(({ name, total }) => ({ labels: { name }, value: total })),
  );
  writeRouteMetrics(text, "weir_route", services, ({ stats }) => stats.routes.totals());
  writeConnectionMetrics(text, "weir_service", services, ({ stats }) =>
    stats.totals.connections(clock.nowMs()),
  );
}
