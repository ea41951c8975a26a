import type { MeasuredService, TrafficDetail } from "../../../api/traffic.ts";
import { serviceKey } from "../../../core/model/names.ts";
import { busiestFirst, type TrafficRates } from "./traffic-rates.ts";

type Figures = MeasuredService["traffic"];

export type ServiceMeshRates = ReturnType<typeof serviceMeshRates>;

export type ServiceMeshDetail = ReturnType<typeof serviceMeshDetail>;

/** A service as `weir stat` publishes it: what the agents of the whole mesh saw during the last 10 to 20 s. */
export function serviceMeshRates(measured: MeasuredService) {
  const { instanceCount, servingCount, traffic } = measured;
  const service = serviceKey(measured.namespace, measured.service);
  return { service, instanceCount, servingCount, ...withRetries(traffic) };
}

/** One service by instance and by caller, the busiest first. */
export function serviceMeshDetail(detail: TrafficDetail) {
  const instances = detail.instances.map(({ id, state, traffic }) => ({
    id,
    state,
    ejectedBy: traffic?.ejectedBy ?? 0,
    ...rates(traffic),
  }));
  const callers = detail.callers.map(({ source, traffic }) => ({
    source,
    ...withRetries(traffic),
  }));
  return {
    ...serviceMeshRates(detail.service),
    instances: instances.sort(busiestFirst),
    callers: callers.sort(busiestFirst),
  };
}

function withRetries(traffic: Figures) {
  return { ...rates(traffic), retriesPerSecond: traffic?.retriesPerSecond ?? 0 };
}

function rates(traffic: Figures): TrafficRates {
  const { perSecond: requestsPerSecond = 0, failedShare = 0, inFlight = 0 } = traffic ?? {};
  return {
    requestsPerSecond,
    successRate: requestsPerSecond === 0 ? null : 1 - failedShare,
    p50Ms: traffic?.p50Ms ?? null,
    p95Ms: traffic?.p95Ms ?? null,
    p99Ms: traffic?.p99Ms ?? null,
    inFlight,
  };
}
