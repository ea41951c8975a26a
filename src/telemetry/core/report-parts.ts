import { NO_ATTEMPTS } from "./attempt-counter.ts";
import { combineConnections } from "./connection-counts.ts";
import type { LatencyHistogram } from "./latency-histogram.ts";
import { RequestRows } from "./request-rows.ts";
import { ALL_INSTANCES, type EndpointTraffic, type OutboundTraffic } from "./traffic-report.ts";
import { EndpointSum } from "./traffic-tally.ts";

/** Adds up the rows of a report's instances. Connections keep their rows, because each second must count the open ones. */
export function sumOfInstances(report: OutboundTraffic): OutboundTraffic {
  const requests = new RequestRows();
  for (const row of report.requests) requests.add(row, ALL_INSTANCES);
  const sum = new EndpointSum(ALL_INSTANCES);
  const endpoints: EndpointTraffic[] = [sum];
  for (const endpoint of report.endpoints) {
    sum.addEndpoint(endpoint);
    const { id, connections } = endpoint;
    if (connections) endpoints.push({ ...NO_ATTEMPTS, id, inFlight: 0, ejectedBy: 0, connections });
  }
  sum.connections = undefined;
  return { ...report, endpoints, requests: requests.all };
}

/**
 * Returns one second of a report. The parts have integer counts that add up to the report's counts.
 * @param index counts from 0
 */
export function secondOfReport(report: OutboundTraffic, index: number): OutboundTraffic {
  const { seconds } = report;
  // A smaller count never gets a larger part, so a second without requests gets no latencies either.
  const part = (count: number): number => Math.floor((count + seconds - 1 - index) / seconds);
  const timeOf = ({ latencySumMs }: LatencyHistogram, count: number): number =>
    latencySumMs * (part(count) / Math.max(1, count));
  return {
    ...report,
    seconds: 1,
    retries: part(report.retries),
    unavailable: part(report.unavailable),
    // Routes need no splitting, because agents never batch reports that have routes.
    routes: index === 0 ? report.routes : [],
    requests: report.requests
      .filter(({ count }) => part(count) > 0)
      .map((row) => ({
        operation: row.operation,
        endpoint: row.endpoint,
        outcome: row.outcome,
        cause: row.cause,
        count: part(row.count),
        latency: row.latency.map(part),
        latencySumMs: timeOf(row, row.count),
      })),
    endpoints: report.endpoints.map((row) => ({
      id: row.id,
      succeeded: part(row.succeeded),
      clientErrors: part(row.clientErrors),
      failed: part(row.failed),
      cancelled: part(row.cancelled),
      latency: row.latency.map(part),
      latencySumMs: timeOf(row, row.succeeded + row.failed),
      inFlight: part(row.inFlight),
      ejectedBy: part(row.ejectedBy),
      connections: row.connections && combineConnections(row.connections, row.connections, part),
      retried: row.retried
        ?.map(({ outcome, cause, count }) => ({ outcome, cause, count: part(count) }))
        .filter(({ count }) => count > 0),
    })),
  };
}
