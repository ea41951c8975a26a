import type { RequestResult } from "../../shared/core/request-outcome.ts";
import type { AttemptCounts } from "./attempt-counter.ts";
import type { ConnectionCounts } from "./connection-counts.ts";
import type { LatencyHistogram } from "./latency-histogram.ts";

/** A count of requests with the same result. Retries are not counted, and only successes have latencies. */
export interface RequestCount extends RequestResult, LatencyHistogram {
  /** The operation name; `""` if it is unknown. */
  readonly operation: string;
  /** The endpoint of the last attempt; `""` if there was no attempt. */
  readonly endpoint: string;
  /** Set only during a rollout. See `cohortOf`. */
  readonly cohort?: number | undefined;
  readonly count: number;
}

/** The id of a row that stands for all instances of a service. */
export const ALL_INSTANCES = "";

export interface EndpointTraffic extends AttemptCounts {
  readonly id: string;
  /** The number of attempts in flight at the time of the report. */
  readonly inFlight: number;
  /** The number of agents that currently eject the endpoint, because of connect errors or failed requests. */
  readonly ejectedBy: number;
  /** Absent if the endpoint had no TCP connection or upgraded connection. */
  readonly connections?: ConnectionCounts | undefined;
  /** The failed attempts after which the request was tried again. The request rows do not show their causes. */
  readonly retried?: readonly (RequestResult & { readonly count: number })[] | undefined;
}

/** The requests of one caller, as counted at a service's instances. A TCP connection counts as one request. */
export interface CallerTraffic {
  /** The caller's SPIFFE ID; `""` for an anonymous caller. */
  readonly id: string;
  /** The IP address of an anonymous caller; `""` for the combined callers beyond the limit. */
  readonly address: string;
  readonly allowed: number;
  readonly refused: number;
  /** The allowed requests that would have been rejected without audit mode. */
  readonly audited: number;
  /** The result of `withCalledMethod` for the allowed and open requests. Absent or empty if the agent does not tell. */
  readonly grpcPaths?: readonly string[] | undefined;
}

/** The completed attempts for one routing rule and one of its backends. */
export interface RouteTraffic {
  readonly rule: string;
  readonly backend: string;
  readonly succeeded: number;
  readonly failed: number;
  readonly latencySumMs: number;
}

/** The maximum number of endpoints tracked per service. No service is larger in practice. */
export const MAX_TRACKED_ENDPOINTS = 10_000;

/** The maximum number of callers, and of open ports, tracked per service. */
export const MAX_TRACKED_CALLERS = 1_000;

/** A period in the past. It is relative to the present, because the clocks of two processes need not agree. */
export interface Period {
  readonly beganAgoMs: number;
  readonly endedAgoMs: number;
}

/** The TCP packets with data that an agent has sent to one address, and those of them that it had to send again. */
export interface PacketCounts {
  /** The agent's own address on these connections. A replica may see the agent under another address. */
  readonly from: string;
  readonly address: string;
  readonly sent: number;
  readonly lost: number;
}

interface CommonTraffic {
  readonly namespace: string;
  readonly service: string;
  /** The time that the report covers. Gauges, such as `inFlight`, are sums of one reading per second. */
  readonly seconds: number;
  /** Set if the traffic is not that of the last seconds. It then leaves a gap in rates and charts. See `isOutdated`. */
  readonly late?: Period | undefined;
  readonly endpoints: readonly EndpointTraffic[];
  readonly requests: readonly RequestCount[];
}

export interface OutboundTraffic extends CommonTraffic {
  readonly isServed: false;
  /** The calling service, as `NAMESPACE/SERVICE`. It is `""` if the agent serves no service or several. */
  readonly source: string;
  /** Set if the agent serves several services, any of which may have made the calls. It is more exact than `source`. */
  readonly possibleSources?: readonly string[] | undefined;
  readonly retries: number;
  /** The number of requests for which no endpoint was available. */
  readonly unavailable: number;
  /** Whether the caller has reached instances of the service before, which shows that the name is not a typo. */
  readonly hadInstances: boolean;
  readonly routes: readonly RouteTraffic[];
  /** Lists only addresses with a recent loss. A sum of reports keeps the first list, as a sample. */
  readonly packets: readonly PacketCounts[];
  /** Whether the caller reaches all endpoints by TLS. */
  readonly isEncrypted: boolean;
  /** A replica sets this if no service has the name. Only `unavailable` is counted then. */
  readonly isUnknown?: true;
}

/** The traffic that instances received from all callers. Callers with an agent also report it as outbound traffic. */
export interface InboundTraffic extends CommonTraffic {
  readonly isServed: true;
  /** Reported only by processes with an identity. A caller with zero counts is listed for its open connections. */
  readonly callers: readonly CallerTraffic[];
}

export type ServiceTraffic = OutboundTraffic | InboundTraffic;

/** A longer list of possible callers says too little about the real one. */
const MAX_POSSIBLE_SOURCES = 16;

/** Returns `services` as the value of `possibleSources`. */
export function asPossibleSources(services: readonly string[]): readonly string[] | undefined {
  return services.length > 1 && services.length <= MAX_POSSIBLE_SOURCES ? services : undefined;
}

export function isToUnknownService(
  traffic: ServiceTraffic,
): traffic is OutboundTraffic & { isUnknown: true } {
  return !traffic.isServed && traffic.isUnknown === true;
}

export const EMPTY_OUTBOUND: Omit<OutboundTraffic, "namespace" | "service"> = {
  isServed: false,
  seconds: 1,
  endpoints: [],
  requests: [],
  source: "",
  retries: 0,
  unavailable: 0,
  hadInstances: false,
  routes: [],
  packets: [],
  isEncrypted: false,
};

export const EMPTY_INBOUND: Omit<InboundTraffic, "namespace" | "service"> = {
  isServed: true,
  seconds: 1,
  endpoints: [],
  requests: [],
  callers: [],
};
