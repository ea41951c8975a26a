import type { MetricsText } from "../../../core/model/metrics-text.ts";
import type { ServiceKey } from "../../../core/model/names.ts";
import { LATENCY_BOUNDS_MS } from "../../../core/telemetry/latency-histogram.ts";
import type { TrafficSum } from "../../../core/telemetry/traffic-sum.ts";

const BOUNDS_SECONDS = LATENCY_BOUNDS_MS.map((ms) => ms / 1_000);

/**
 * What agents see of the services, so that agents need not be scraped. Each replica counts what its own agents tell: the
 * sum over the replicas is the mesh.
 */
export function trafficMetrics(
  text: MetricsText,
  totals: ReadonlyMap<ServiceKey, TrafficSum>,
): void {
  const services = [...totals];
  text.counter(
    "weir_service_requests_total",
    "Attempts that agents sent, by service and outcome: a 5xx, a refusal by the mesh and no answer in time are failures.",
    services.flatMap(([service, { succeeded, failed, cancelled }]) => [
      { labels: { service, code_class: "success" }, value: succeeded },
      { labels: { service, code_class: "failure" }, value: failed },
      { labels: { service, code_class: "cancelled" }, value: cancelled },
    ]),
  );
  text.histogram(
    "weir_service_request_duration_seconds",
    "How long those attempts took, without cancelled ones.",
    BOUNDS_SECONDS,
    services.map(([service, { latency, latencySumMs }]) => ({
      labels: { service },
      counts: latency,
      sum: latencySumMs / 1_000,
    })),
  );
}
