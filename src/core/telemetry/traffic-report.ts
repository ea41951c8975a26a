/** What agents tell of the requests that they sent; the sums of several agents have the same form. */

import type { RequestResult } from "../model/request-outcome.ts";
import type { AttemptCounts } from "./attempt-counter.ts";
import type { ConnectionCounts } from "./connection-counts.ts";
import type { Latencies } from "./latency-histogram.ts";

/** Requests with the same result. Each counts once, whatever its attempts. Only successes have latencies. */
export interface RequestCount extends RequestResult, Latencies {
  /** `""` when it is not known. */
  readonly operation: string;
  /** That had their last attempt; `""` without one. */
  readonly endpoint: string;
  readonly count: number;
}

/** What one endpoint got. */
export interface EndpointTraffic extends AttemptCounts {
  readonly id: string;
  /** Now. */
  readonly inFlight: number;
  /** How many agents leave it out now, because they cannot connect to it, or because it fails. */
  readonly ejectedBy: number;
  /** It is missing if the endpoint had no TCP connection or upgraded connection. */
  readonly connections?: ConnectionCounts | undefined;
}

/** One caller of a service, as counted beside its instances. A TCP connection counts as one request. */
export interface CallerTraffic {
  /** Its SPIFFE ID; `""` without one. */
  readonly id: string;
  /** The IP address of a caller without an identity; `""` for further ones when there are too many. */
  readonly address: string;
  readonly allowed: number;
  readonly refused: number;
  /** Of those that were allowed, the ones that only audit mode let pass. */
  readonly audited: number;
}

/** The ended attempts of one rule of a service's routes, at one of its backends. */
export interface RouteTraffic {
  readonly rule: string;
  readonly backend: string;
  readonly succeeded: number;
  readonly failed: number;
  readonly latencySumMs: number;
}

/** The endpoints of one service that a sum or a store keeps. No service is larger in practice. */
export const MAX_ENDPOINTS = 10_000;

/** The callers, or the open ports, of one service that a sum or a store keeps. */
export const MAX_CALLERS = 1_000;

interface CommonTraffic {
  readonly namespace: string;
  readonly service: string;
  /** The time that the report covers. Gauges, such as `inFlight`, are sums of one reading per second. */
  readonly seconds: number;
  readonly endpoints: readonly EndpointTraffic[];
  readonly requests: readonly RequestCount[];
}

/** The traffic that one caller sent to a service. */
export interface OutboundTraffic extends CommonTraffic {
  readonly isServed: false;
  /** The calling service, as `NAMESPACE/SERVICE`. It is `""` if the agent serves no service or several. */
  readonly source: string;
  readonly retries: number;
  /** Requests that no endpoint could take. */
  readonly unavailable: number;
  /** The caller has reached instances of the service before, so the name is not a typo. */
  readonly hadInstances: boolean;
  readonly routes: readonly RouteTraffic[];
  /** Whether the caller reaches all endpoints by TLS. */
  readonly isEncrypted: boolean;
  /** A replica sets this if no service has the name. Only `unavailable` is counted then. */
  readonly isUnknown?: true;
}

/** The traffic that instances received from all callers. Callers with an agent also report it as outbound traffic. */
export interface InboundTraffic extends CommonTraffic {
  readonly isServed: true;
  /** Only programs with an identity report callers. A row without counts has open connections. */
  readonly callers: readonly CallerTraffic[];
  /** Programs that other machines can reach without passing the inbound listener, as `ID at HOST:PORT`. */
  readonly openPorts: readonly string[];
}

export type ServiceTraffic = OutboundTraffic | InboundTraffic;

/** Whether a report counts calls to a name that no service has. */
export function isToUnknown(
  traffic: ServiceTraffic,
): traffic is OutboundTraffic & { isUnknown: true } {
  return !traffic.isServed && traffic.isUnknown === true;
}

/** The fields of an empty outbound report. */
export const SENT_NOTHING: Omit<OutboundTraffic, "namespace" | "service"> = {
  isServed: false,
  seconds: 1,
  endpoints: [],
  requests: [],
  source: "",
  retries: 0,
  unavailable: 0,
  hadInstances: false,
  routes: [],
  isEncrypted: false,
};

/** The fields of an empty inbound report. */
export const SERVED_NOTHING: Omit<InboundTraffic, "namespace" | "service"> = {
  isServed: true,
  seconds: 1,
  endpoints: [],
  requests: [],
  callers: [],
  openPorts: [],
};
