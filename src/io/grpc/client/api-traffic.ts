import { MeshError } from "../../../core/model/mesh-error.ts";
import { serviceKey } from "../../../core/model/names.ts";
import type {
  AdminServiceClient,
  GetTrafficResponse,
  ServiceFigures,
  TrafficFigures,
} from "../../../gen/weir/v1/admin.ts";
import type {
  MeshRates,
  ServiceMeshDetail,
  ServiceMeshRates,
  TrafficApi,
  TrafficRates,
} from "../../../ports/traffic-rates.ts";
import { durationToMs } from "../../wire/duration.ts";
import { endpointStateFromWire } from "../../wire/endpoint.ts";
import { allPages, type Call, PAGE_SIZE } from "./api-call.ts";

/** The part of the API that tells the mesh's traffic. */
export function trafficApi(admin: AdminServiceClient, call: Call): TrafficApi {
  return {
    async list(namespace) {
      const services = await allPages(async (pageToken) => {
        const request = { namespace, pageSize: PAGE_SIZE, pageToken };
        const page = await call(admin.listTraffic.bind(admin), request);
        return { items: page.services, next: page.nextPageToken };
      });
      return services.map(serviceMeshRates);
    },
    async detail(namespace, service) {
      return serviceMeshDetail(await call(admin.getTraffic.bind(admin), { namespace, service }));
    },
  };
}

function serviceMeshRates(message: ServiceFigures): ServiceMeshRates {
  const { namespace, service, instanceCount, servingCount, traffic } = message;
  return { service: serviceKey(namespace, service), instanceCount, servingCount, ...mesh(traffic) };
}

/** @throws MeshError PROTOCOL_VIOLATION for an answer without its service. */
function serviceMeshDetail({ service, instances, callers }: GetTrafficResponse): ServiceMeshDetail {
  if (service === undefined) {
    throw new MeshError("PROTOCOL_VIOLATION", "the control plane told the traffic of no service");
  }
  return {
    ...serviceMeshRates(service),
    instances: instances.map(({ id, state, traffic }) => ({
      id,
      state: endpointStateFromWire(state),
      ejectedBy: traffic?.ejectedBy ?? 0,
      ...rates(traffic),
    })),
    callers: callers.map(({ source, traffic }) => ({ source, ...mesh(traffic) })),
  };
}

function mesh(traffic: TrafficFigures | undefined): MeshRates {
  return { ...rates(traffic), retriesPerSecond: traffic?.retriesPerSecond ?? 0 };
}

function rates(traffic: TrafficFigures | undefined): TrafficRates {
  const { requestsPerSecond = 0, failedShare = 0, inFlight = 0, p50, p95, p99 } = traffic ?? {};
  return {
    requestsPerSecond,
    successRate: requestsPerSecond === 0 ? null : 1 - failedShare,
    p50Ms: durationToMs(p50) ?? null,
    p95Ms: durationToMs(p95) ?? null,
    p99Ms: durationToMs(p99) ?? null,
    inFlight,
  };
}
