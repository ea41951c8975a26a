import type { AttemptCounters, ServiceCounters } from "../../../core/tap/traffic-counters.ts";
import { LATENCY_BOUNDS_MS, quantileOf } from "../../../core/telemetry/latency-histogram.ts";

/** How requests went during some seconds. Latencies are within 10 %. */
export interface TrafficRates {
  /** Attempts: a request that is retried counts again. */
  readonly requestsPerSecond: number;
  /** 0 to 1; `null`, like latencies, when none ended. */
  readonly successRate: number | null;
  readonly p50Ms: number | null;
  readonly p95Ms: number | null;
  readonly p99Ms: number | null;
  readonly inFlight: number;
}

/** What an agent sent to one endpoint. */
export interface EndpointRates extends TrafficRates {
  readonly id: string;
  readonly weight: number;
  /** Why it gets no requests at the moment; `""` while it is not ejected. */
  readonly ejected: string;
}

/** The sum of all its endpoints, also of those that have left. */
export interface ServiceRates extends TrafficRates {
  /** `namespace/service`. */
  readonly service: string;
  /** Since the agent's start. */
  readonly ejections: number;
  readonly endpoints: readonly EndpointRates[];
}

/** Services and their endpoints, those with the most requests first. @param counted as `countedBetween` gives them */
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
    // What is slower than the last bound is shown as that.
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
