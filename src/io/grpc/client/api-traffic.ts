import { SERVICE_CALLERS } from "../../../api/callers.ts";
import {
  type MeasuredService,
  SERVICE_TRAFFIC,
  TRAFFIC_DETAIL,
  type TrafficDetail,
} from "../../../api/traffic.ts";
import { MeshError } from "../../../core/model/mesh-error.ts";
import { serviceKey } from "../../../core/model/names.ts";
import type { AdminServiceClient } from "../../../gen/weir/v1/admin.ts";
import type {
  MeshRates,
  ServiceMeshDetail,
  ServiceMeshRates,
  TrafficApi,
  TrafficRates,
} from "../../../ports/traffic-rates.ts";
import { durationToMs } from "../../wire/duration.ts";
import { allPages, type Call, PAGE_SIZE } from "./api-call.ts";

/** A service may have 2,000 callers, and a response 4 MiB. */
const CALLERS_PAGE_SIZE = 25;

/** The part of the API that tells the mesh's traffic. */
export function trafficApi(admin: AdminServiceClient, call: Call): TrafficApi {
  return {
    async list(namespace) {
      const services = await allPages(async (pageToken) => {
        const request = { namespace, pageSize: PAGE_SIZE, pageToken };
        const page = await call(admin.listTraffic.bind(admin), request);
        return { items: page.services, next: page.nextPageToken };
      });
      return services.map(SERVICE_TRAFFIC.read).map(serviceMeshRates);
    },
    async callers(namespace, service = "") {
      let observedMs = 0;
      const services = await allPages(async (pageToken) => {
        const request = { namespace, service, pageSize: CALLERS_PAGE_SIZE, pageToken };
        const page = await call(admin.listCallers.bind(admin), request);
        observedMs = durationToMs(page.observed) ?? 0;
        return { items: page.services, next: page.nextPageToken };
      });
      return { services: services.map(SERVICE_CALLERS.read), observedMs };
    },
    async detail(namespace, service) {
      const response = await call(admin.getTraffic.bind(admin), { namespace, service });
      return serviceMeshDetail(TRAFFIC_DETAIL.read(response));
    },
  };
}

function serviceMeshRates(measured: MeasuredService): ServiceMeshRates {
  const { namespace, service, instanceCount, servingCount, traffic } = measured;
  return { service: serviceKey(namespace, service), instanceCount, servingCount, ...mesh(traffic) };
}

/** @throws MeshError PROTOCOL_VIOLATION for an answer without its service. */
function serviceMeshDetail({ service, instances, callers }: TrafficDetail): ServiceMeshDetail {
  if (service === undefined) {
    throw new MeshError("PROTOCOL_VIOLATION", "the control plane told the traffic of no service");
  }
  return {
    ...serviceMeshRates(service),
    instances: instances.map(({ id, state, traffic }) => ({
      id,
      state,
      ejectedBy: traffic?.ejectedBy ?? 0,
      ...rates(traffic),
    })),
    callers: callers.map(({ source, traffic }) => ({ source, ...mesh(traffic) })),
  };
}

function mesh(traffic: MeasuredService["traffic"]): MeshRates {
  return { ...rates(traffic), retriesPerSecond: traffic?.retriesPerSecond ?? 0 };
}

function rates(traffic: MeasuredService["traffic"]): TrafficRates {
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
