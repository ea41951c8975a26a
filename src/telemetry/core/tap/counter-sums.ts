import { connectionsSince, sumOfConnections } from "../connection-counts.ts";
import { addBuckets, bucketsSince } from "../latency-histogram.ts";
import type {
  AttemptCounters,
  EndpointCounters,
  ServiceCounters,
  TrafficCounters,
} from "./traffic-counters.ts";

/** Subtracts two readings of one agent process. `begun` becomes a rate, so that it can be summed over agents. */
export function counterDeltas(before: TrafficCounters, after: TrafficCounters): ServiceCounters[] {
  return after.services.map(deltaOfService(before, after));
}

/** Returns the function that computes one service of `counterDeltas` from its counters in `after`. */
export function deltaOfService(
  before: TrafficCounters,
  after: TrafficCounters,
): (service: ServiceCounters) => ServiceCounters {
  const former = new Map(before.services.map((service) => [service.service, service]));
  return ({ atMs = after.atMs, ...service }) => {
    const then = former.get(service.service);
    const seconds = (atMs - (then?.atMs ?? before.atMs)) / 1_000;
    const processes = new Map(then?.endpoints.map((one) => [processOf(one), one]));
    const endpoints = service.endpoints.map((one) => ({
      ...one,
      ...change(processes.get(processOf(one)), one, seconds),
    }));
    return { ...service, ...change(then, service, seconds), endpoints };
  };
}

/** Sums counters by service and by instance process. Keeps the first weight and the first ejection reason. */
export function sumServiceCounters(services: readonly ServiceCounters[]): ServiceCounters[] {
  const byName = Map.groupBy(services, ({ service }) => service);
  return Array.from(byName.values(), (parts) => {
    const all = parts.flatMap(({ endpoints }) => endpoints);
    const processes = Map.groupBy(all, processOf).values();
    const endpoints = Array.from(processes, (same) => same.reduce(endpointSum));
    return { ...parts.reduce(serviceSum), endpoints };
  });
}

function serviceSum(a: ServiceCounters, b: ServiceCounters): ServiceCounters {
  return { ...a, ...added(a, b), ejections: a.ejections + b.ejections };
}

function endpointSum(a: EndpointCounters, b: EndpointCounters): EndpointCounters {
  return { ...a, ...added(a, b), ejected: a.ejected || b.ejected };
}

/** Adds the counters in `others` to `base`, ignoring services and processes that `base` lacks. */
export function addToKnownCounters(
  base: readonly ServiceCounters[],
  others: readonly ServiceCounters[],
): ServiceCounters[] {
  const known = new Map(base.map((one) => [one.service, new Set(one.endpoints.map(processOf))]));
  const more = others.flatMap((one) => {
    const processes = known.get(one.service);
    if (processes === undefined) return [];
    return [{ ...one, endpoints: one.endpoints.filter((to) => processes.has(processOf(to))) }];
  });
  return sumServiceCounters([...base, ...more]);
}

/** Merges consecutive results of `counterDeltas`, oldest first. Rates are averaged; state is from the last. */
export function averageOverSeconds(
  seconds: readonly (readonly ServiceCounters[])[],
): ServiceCounters[] {
  const earlier = seconds
    .slice(0, -1)
    .flat()
    .map((service) => ({
      ...service,
      inFlight: 0,
      ejections: 0,
      endpoints: service.endpoints.map((one) => ({ ...one, inFlight: 0, ejected: "" })),
    }));
  return addToKnownCounters(seconds.at(-1) ?? [], earlier).map((service) => ({
    ...service,
    begun: service.begun / seconds.length,
    endpoints: service.endpoints.map((one) => ({ ...one, begun: one.begun / seconds.length })),
  }));
}

/** Keeps the busiest services and endpoints, at most `limit` rows in total. */
export function busiestRows(
  services: readonly ServiceCounters[],
  limit: number,
): { readonly services: ServiceCounters[]; readonly busyLeftOut: number } {
  // The sort is stable, so a service stays ahead of its own endpoint if both have the same counts.
  const rows = [...services, ...services.flatMap(({ endpoints }) => endpoints)].sort(
    (a, b) => activityOf(b) - activityOf(a),
  );
  const kept = new Set(rows.slice(0, limit));
  return {
    services: services
      .filter((service) => kept.has(service))
      .map((service) => ({
        ...service,
        endpoints: service.endpoints.filter((to) => kept.has(to)),
      })),
    busyLeftOut: rows.slice(limit).filter((row) => activityOf(row) > 0).length,
  };
}

function activityOf({ begun, inFlight, succeeded, failed }: AttemptCounters): number {
  return begun + inFlight + succeeded + failed;
}

function processOf({ id, registrationId }: EndpointCounters): string {
  return `${id}/${registrationId}`;
}

function change(
  earlier: AttemptCounters | undefined,
  after: AttemptCounters,
  seconds: number,
): AttemptCounters {
  // The counters restart at 0 if the agent dropped the service and later added it again.
  const before = earlier !== undefined && earlier.begun <= after.begun ? earlier : undefined;
  const since = (now: number, then = 0): number => Math.max(0, now - then);
  return {
    inFlight: after.inFlight,
    begun: since(after.begun, before?.begun) / seconds,
    succeeded: since(after.succeeded, before?.succeeded),
    failed: since(after.failed, before?.failed),
    connections: connectionsSince(after.connections, before?.connections),
    latencyCounts: bucketsSince(after.latencyCounts, before?.latencyCounts),
    latencyLowerCounts: bucketsSince(after.latencyLowerCounts, before?.latencyLowerCounts),
  };
}

function added(a: AttemptCounters, b: AttemptCounters): AttemptCounters {
  return {
    inFlight: a.inFlight + b.inFlight,
    begun: a.begun + b.begun,
    succeeded: a.succeeded + b.succeeded,
    failed: a.failed + b.failed,
    connections: sumOfConnections(a.connections, b.connections),
    latencyCounts: addBuckets([...a.latencyCounts], b.latencyCounts),
    latencyLowerCounts: addBuckets([...a.latencyLowerCounts], b.latencyLowerCounts),
  };
}
