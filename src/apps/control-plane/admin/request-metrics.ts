import type { MetricsBuilder } from "../../../shared/core/metrics-text.ts";
import { REQUEST_OUTCOMES } from "../../../shared/core/request-outcome.ts";
import {
  COARSE_BOUNDS_MS,
  LATENCY_BOUNDS_MS,
  toWholeBuckets,
} from "../../../telemetry/core/latency-histogram.ts";
import type { TrafficStore } from "../../../telemetry/core/traffic-store.ts";

/**
 * Writes request metrics as seen by callers. Each replica counts only its own agents' reports, so sum over the replicas
 * for mesh totals.
 */
export function writeRequestMetrics(text: MetricsBuilder, store: TrafficStore): void {
  const services = store.services().map(([key, { totals }]) => [key, totals] as const);
  const operations = () =>
    services.values().flatMap(([service, totals]) =>
      Array.from(totals.operations, ([operation, own]) => ({
        labels: { service, operation },
        own,
      })),
    );
  text.counterBy(
    "weir_requests_total",
    "Requests by service and outcome. Each request counts once, regardless of retries.",
    "outcome",
    REQUEST_OUTCOMES,
    services.values().map(([service, { outcomes }]) => ({ labels: { service }, counts: outcomes })),
  );
  text.counter(
    "weir_requests_refused_total",
    "Requests that the mesh rejected, by cause: access, overload, limit:NAME or rule:NAME.",
    services
      .values()
      .flatMap(([service, { refusals }]) =>
        refusals.map(({ cause: by, count }) => ({ labels: { service, by }, value: count })),
      ),
  );
  text.histogram(
    "weir_request_success_duration_seconds",
    "Time until the response of a successful request began, including retries.",
    LATENCY_BOUNDS_MS.map((ms) => ms / 1_000),
    services.values().map(([service, { successes }]) => ({
      labels: { service },
      counts: toWholeBuckets(successes.latency).latency,
      sum: successes.latencySumMs / 1_000,
    })),
  );
  text.counterBy(
    "weir_operation_requests_total",
    "Requests by service, operation and outcome.",
    "outcome",
    REQUEST_OUTCOMES,
    operations().map(({ labels, own }) => ({ labels, counts: own.outcomes })),
  );
  text.histogram(
    "weir_operation_success_duration_seconds",
    "Time until the response of a successful request began, by operation. The bucket bounds are 4, 16, 64, 128, 256, 512, 1024 and 4096 ms.",
    COARSE_BOUNDS_MS.map((ms) => ms / 1_000),
    operations().map(({ labels, own }) => ({
      labels,
      counts: own.successCounts,
      sum: own.successMs / 1_000,
    })),
  );
}
