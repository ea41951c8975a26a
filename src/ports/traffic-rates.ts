import type { ServiceCallers } from "../api/callers.ts";
import type { EndpointState } from "../core/model/endpoint.ts";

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

/** What the agents of the whole mesh saw during the last 10 to 20 s. */
export interface MeshRates extends TrafficRates {
  readonly retriesPerSecond: number;
}

export interface ServiceMeshRates extends MeshRates {
  /** `namespace/service`. */
  readonly service: string;
  readonly instanceCount: number;
  /** How many of them get requests. */
  readonly servingCount: number;
}

export interface InstanceMeshRates extends TrafficRates {
  readonly id: string;
  readonly state: EndpointState;
  /** How many agents leave it out after failures, on average. */
  readonly ejectedBy: number;
}

export interface CallerMeshRates extends MeshRates {
  /** The service that asked, as `namespace/service`; `""` for agents that serve none, or several. */
  readonly source: string;
}

/** One service by instance and by caller. */
export interface ServiceMeshDetail extends ServiceMeshRates {
  readonly instances: readonly InstanceMeshRates[];
  readonly callers: readonly CallerMeshRates[];
}

export interface MeshCallers {
  readonly services: readonly ServiceCallers[];
  /** For how long the replica has been counting. */
  readonly observedMs: number;
}

/** The mesh's traffic as seen by the command line; rejects as `ControlPlaneApi` does. */
export interface TrafficApi {
  /** All pages. @param namespace empty for every namespace. */
  list(namespace: string): Promise<ServiceMeshRates[]>;
  detail(namespace: string, service: string): Promise<ServiceMeshDetail>;
  /** All pages. @param namespace empty for every namespace. @param service default: all */
  callers(namespace: string, service?: string): Promise<MeshCallers>;
}
