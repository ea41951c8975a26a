import { quantileOf } from "../../../core/telemetry/latency-histogram.ts";
import type {
  AttemptCounters,
  EndpointCounters,
  TrafficCounters,
} from "../../../ports/traffic-counters.ts";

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

const NOTHING: AttemptCounters = {
  inFlight: 0,
  begun: 0,
  succeeded: 0,
  failed: 0,
  latencyCounts: [],
};

/** Services and their endpoints, those with the most requests first. Both looks must be at one run of an agent. */
export function trafficBetween(before: TrafficCounters, after: TrafficCounters): ServiceRates[] {
  const seconds = (after.atMs - before.atMs) / 1_000;
  const bounds = after.latencyBoundsMs;
  const former = new Map(before.services.map((service) => [service.service, service]));
  const services = after.services.map((service) => {
    const then = former.get(service.service);
    const processes = new Map(then?.endpoints.map((one) => [processOf(one), one]));
    const endpoints = service.endpoints.map((one) => ({
      id: one.id,
      weight: one.weight,
      ejected: one.ejected,
      ...change(processes.get(processOf(one)), one, seconds, bounds),
    }));
    return {
      service: service.service,
      ejections: service.ejections,
      ...change(then, service, seconds, bounds),
      endpoints: endpoints.sort(busiestFirst),
    };
  });
  return services.sort(busiestFirst);
}

function processOf({ id, registrationId }: EndpointCounters): string {
  return `${id}/${registrationId}`;
}

export function busiestFirst(a: TrafficRates, b: TrafficRates): number {
  return b.requestsPerSecond - a.requestsPerSecond;
}

function change(
  before: AttemptCounters = NOTHING,
  after: AttemptCounters,
  seconds: number,
  bounds: readonly number[],
): TrafficRates {
  const succeeded = after.succeeded - before.succeeded;
  const ended = succeeded + after.failed - before.failed;
  const counts = after.latencyCounts.map((count, i) => count - (before.latencyCounts[i] ?? 0));
  const lower = after.latencyLowerCounts?.map(
    (count, i) => count - (before.latencyLowerCounts?.[i] ?? 0),
  );
  const latencyMs = (q: number): number | null => {
    const ms = quantileOf(counts, lower, q, bounds);
    // What is slower than the last bound is shown as that.
    return ms === undefined ? null : Math.min(ms, bounds.at(-1) ?? ms);
  };
  return {
    requestsPerSecond: (after.begun - before.begun) / seconds,
    successRate: ended === 0 ? null : succeeded / ended,
    p50Ms: latencyMs(0.5),
    p95Ms: latencyMs(0.95),
    p99Ms: latencyMs(0.99),
    inFlight: after.inFlight,
  };
}
