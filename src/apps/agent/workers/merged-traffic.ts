import type {
  AttemptCounters,
  EndpointCounters,
  ServiceCounters,
  TrafficCounters,
} from "../../../ports/traffic-counters.ts";

/** `/traffic` of the whole agent. The primary knows every service and endpoint that a worker knows. */
export function mergedTraffic(
  own: TrafficCounters,
  workers: readonly TrafficCounters[],
): TrafficCounters {
  const others = Map.groupBy(
    workers.flatMap(({ services }) => services),
    ({ service }) => service,
  );
  const services = own.services.map((one) =>
    (others.get(one.service) ?? []).reduce(withService, one),
  );
  return { ...own, services };
}

function withService(sum: ServiceCounters, other: ServiceCounters): ServiceCounters {
  const byProcess = new Map(other.endpoints.map((one) => [one.registrationId, one]));
  const endpoints = sum.endpoints.map((one): EndpointCounters => {
    const more = byProcess.get(one.registrationId);
    return more ? { ...one, ...added(one, more), ejected: one.ejected || more.ejected } : one;
  });
  return { ...sum, ...added(sum, other), ejections: sum.ejections + other.ejections, endpoints };
}

function added(a: AttemptCounters, b: AttemptCounters): AttemptCounters {
  const each = (x: readonly number[] = [], y: readonly number[] = []): number[] =>
    Array.from({ length: Math.max(x.length, y.length) }, (_, i) => (x[i] ?? 0) + (y[i] ?? 0));
  return {
    inFlight: a.inFlight + b.inFlight,
    begun: a.begun + b.begun,
    succeeded: a.succeeded + b.succeeded,
    failed: a.failed + b.failed,
    latencyCounts: each(a.latencyCounts, b.latencyCounts),
    latencyLowerCounts: each(a.latencyLowerCounts, b.latencyLowerCounts),
  };
}
