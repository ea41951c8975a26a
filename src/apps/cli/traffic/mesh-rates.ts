import type { ServiceTrafficSummary, TrafficDetail } from "../../../api/traffic.ts";
import { serviceKey } from "../../../shared/core/names.ts";
import { unansweredShare } from "../../../telemetry/core/request-stats.ts";
import { busiestFirst, type TrafficRates } from "./traffic-rates.ts";

type Stats = ServiceTrafficSummary["traffic"];

export type MeshServiceStats = ReturnType<typeof meshServiceStats>;

export type MeshServiceDetail = ReturnType<typeof meshServiceDetail>;

/** A service's statistics for `weir stat`, as measured by all agents during the last 10 to 20 s. */
export function meshServiceStats(measured: ServiceTrafficSummary) {
  const { instanceCount, servingCount, externalEndpointCount, traffic, requests, connections } =
    measured;
  const service = serviceKey(measured.namespace, measured.service);
  return {
    service,
    instanceCount,
    servingCount,
    ...(externalEndpointCount !== undefined && { externalEndpointCount }),
    ...withRetries(traffic),
    requests: outcomes(requests),
    ...(connections && { connections }),
  };
}

/** A service's statistics by instance and by caller, busiest first. */
export function meshServiceDetail(detail: TrafficDetail) {
  const external = detail.externalEndpoints.map((one) => ({ ...one, state: "external" as const }));
  const instances = [...detail.instances, ...external].map(
    ({ id, state, traffic, requests, connections }) => ({
      id,
      state,
      ejectedBy: traffic?.ejectedBy ?? 0,
      ...rates(traffic),
      requests: outcomes(requests),
      ...(connections && { connections }),
    }),
  );
  const callers = detail.callers.map(({ source, traffic, requests, connections }) => ({
    source,
    ...withRetries(traffic),
    requests: outcomes(requests),
    ...(connections && { connections }),
  }));
  return {
    ...meshServiceStats(detail.service),
    instances: instances.sort(busiestFirst),
    callers: callers.sort(busiestFirst),
    operations: detail.operations.map(({ name, requests }) => ({
      name,
      requests: outcomes(requests),
    })),
  };
}

export type RequestOutcomes = ReturnType<typeof outcomes>;

/**
 * Returns request outcomes as callers saw them; `null` if there was no request in the last hour, or if the server
 * counts only attempts.
 */
function outcomes(stats: ServiceTrafficSummary["requests"]) {
  if (stats === undefined) return null;
  const { p50Ms = null, p95Ms = null, p99Ms = null } = stats;
  return { ...stats, p50Ms, p95Ms, p99Ms };
}

/** Replaces a row's attempt rates with request rates, if known. A client error counts as a success. */
export function withRequestRates<Row extends { readonly requests: RequestOutcomes }>(row: Row) {
  if (row.requests === null) return row;
  const { perSecond: requestsPerSecond, p50Ms, p95Ms, p99Ms } = row.requests;
  const successRate = requestsPerSecond === 0 ? null : 1 - unansweredShare(row.requests);
  return { ...row, requestsPerSecond, successRate, p50Ms, p95Ms, p99Ms };
}

function withRetries(traffic: Stats) {
  return { ...rates(traffic), retriesPerSecond: traffic?.retriesPerSecond ?? 0 };
}

/** The causes of the attempts that failed and were retried. Absent if there were none. */
export type RetriedCauses = Partial<Pick<NonNullable<Stats>, "retried">>;

function rates(traffic: Stats): TrafficRates & RetriedCauses {
  const { perSecond: requestsPerSecond = 0, failedShare = 0, inFlight = 0 } = traffic ?? {};
  return {
    requestsPerSecond,
    successRate: requestsPerSecond === 0 ? null : 1 - failedShare,
    p50Ms: traffic?.p50Ms ?? null,
    p95Ms: traffic?.p95Ms ?? null,
    p99Ms: traffic?.p99Ms ?? null,
    inFlight,
    ...(traffic?.retried.length && { retried: traffic.retried }),
  };
}
