import { combineConnections } from "./connection-counts.ts";
import type { LatencyHistogram } from "./latency-histogram.ts";
import type { OutboundTraffic } from "./traffic-report.ts";

/** Splits a report into one part per second. The parts have integer counts that add up to the report's counts. */
export function splitReportBySecond(report: OutboundTraffic): OutboundTraffic[] {
  return Array.from({ length: report.seconds }, (_, index) => partOf(report, index));
}

function partOf(report: OutboundTraffic, index: number): OutboundTraffic {
  const { seconds } = report;
  // A smaller count never gets a larger part, so a second without requests gets no latencies either.
  const part = (count: number): number => Math.floor((count + seconds - 1 - index) / seconds);
  const share = (count: number): number => part(count) / Math.max(1, count);
  const times = ({ latency, latencySumMs }: LatencyHistogram, count: number): LatencyHistogram => ({
    latency: latency.map(part),
    latencySumMs: latencySumMs * share(count),
  });
  return {
    ...report,
    seconds: 1,
    retries: part(report.retries),
    unavailable: part(report.unavailable),
    // Routes need no splitting, because agents never batch reports that have routes.
    routes: index === 0 ? report.routes : [],
    requests: report.requests
      .map((row) => ({ ...row, count: part(row.count), ...times(row, row.count) }))
      .filter(({ count }) => count > 0),
    endpoints: report.endpoints.map(({ connections, ...endpoint }) => ({
      id: endpoint.id,
      succeeded: part(endpoint.succeeded),
      clientErrors: part(endpoint.clientErrors),
      failed: part(endpoint.failed),
      cancelled: part(endpoint.cancelled),
      inFlight: part(endpoint.inFlight),
      ejectedBy: part(endpoint.ejectedBy),
      ...times(endpoint, endpoint.succeeded + endpoint.failed),
      connections: connections && combineConnections(connections, connections, part),
    })),
  };
}
