import { LATENCY_BOUNDS_MS, quantileOf } from "../../../telemetry/core/latency-histogram.ts";
import type {
  AttemptCounters,
  ServiceCounters,
} from "../../../telemetry/core/tap/traffic-counters.ts";

/** Request statistics over a window of seconds. Latencies are accurate to within 10 %. */
export interface TrafficRates {
  /** Counts attempts, so a retried request counts more than once. */
  readonly requestsPerSecond: number;
  /** From 0 to 1. This field and the latencies are `null` if no attempt completed. */
  readonly successRate: number | null;
  readonly p50Ms: number | null;
  readonly p95Ms: number | null;
  readonly p99Ms: number | null;
  readonly inFlight: number;
}

export interface EndpointRates extends TrafficRates {
  readonly id: string;
  readonly weight: number;
  /** Why the endpoint is ejected; `""` if it is not. */
  readonly ejected: string;
}

/** Totals over all endpoints of a service, including removed endpoints. */
export interface ServiceRates extends TrafficRates {
  /** The service as `namespace/service`. */
  readonly service: string;
  /** The number of ejections since the agent started. */
  readonly ejections: number;
  readonly endpoints: readonly EndpointRates[];
}

/** Computes the rates of each service, busiest first. @param counted the result of `counterDeltas` */
export function trafficRates(
  counted: readonly ServiceCounters[],
  bounds: readonly number[] = LATENCY_BOUNDS_MS,
): ServiceRates[] {
  const services = counted.map((service) => {
    const endpoints = service.endpoints.map((one) => ({
      id: one.id,
      weight: one.weight,
      ejected: one.ejected,
      ...ratesOf(one, bounds),
    }));
    return {
      service: service.service,
      ejections: service.ejections,
      ...ratesOf(service, bounds),
      endpoints: endpoints.sort(busiestFirst),
    };
  });
  return services.sort(busiestFirst);
}

export function busiestFirst(a: TrafficRates, b: TrafficRates): number {
  return b.requestsPerSecond - a.requestsPerSecond;
}

function ratesOf(counted: AttemptCounters, bounds: readonly number[]): TrafficRates {
  const { begun, inFlight, succeeded, latencyCounts: counts, latencyLowerCounts: lower } = counted;
  const ended = succeeded + counted.failed;
  const latencyMs = (q: number): number | null => {
    const ms = quantileOf(counts, lower, q, bounds);
    // Cap the latency at the upper bound of the histogram's last bucket.
    return ms === undefined ? null : Math.min(ms, bounds.at(-1) ?? ms);
  };
  return {
    requestsPerSecond: begun,
    successRate: ended === 0 ? null : succeeded / ended,
    p50Ms: latencyMs(0.5),
    p95Ms: latencyMs(0.95),
    p99Ms: latencyMs(0.99),
    inFlight,
  };
}
