/** What agents tell of the requests that they sent; the sums of several agents have the same form. */
import type { RequestResult } from "../model/request-outcome.ts";

/** Requests with the same result. Each counts once, whatever its attempts. */
export interface RequestCount extends RequestResult {
  /** `""` when it is not known. */
  readonly operation: string;
  /** That had their last attempt; `""` without one. */
  readonly endpoint: string;
  readonly count: number;
  /** Of successes, by half bucket; empty ones at the end are left out. */
  readonly latency: readonly number[];
  readonly latencySumMs: number;
}

/** Ended attempts, by outcome and latency. */
export interface TrafficCounts {
  readonly succeeded: number;
  /** Of those that succeeded, the ones with a 4xx status. Default: 0. */
  readonly refused?: number;
  readonly failed: number;
  readonly cancelled: number;
  /** Of those that succeeded or failed, by bucket of `LATENCY_BOUNDS_MS`; empty buckets at the end are left out. */
  readonly latency: ArrayLike<number>;
  /** Of `latency`, those in the lower half of their bucket. Default: none, as from an earlier release. */
  readonly latencyLower?: ArrayLike<number>;
  /** The sum of their times in milliseconds. */
  readonly latencySumMs: number;
}

/** What one endpoint got. */
export interface EndpointTraffic extends TrafficCounts {
  readonly id: string;
  /** Now. */
  readonly inFlight: number;
  /** How many agents leave it out now, because they cannot connect to it, or because it fails. */
  readonly ejectedBy: number;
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

/** What one service got from another one. */
export interface ServiceTraffic {
  readonly namespace: string;
  readonly service: string;
  /** The service that asked, as `NAMESPACE/SERVICE`; `""` when the agent serves none, or several. */
  readonly source: string;
  readonly endpoints: readonly EndpointTraffic[];
  readonly retries: number;
  /** Requests that no endpoint could take. */
  readonly unavailable: number;
  /** Missing from an earlier release: read them with `requestsOf`. */
  readonly requests?: readonly RequestCount[] | undefined;
  /** The source has sent requests to instances of it before, so its name is no mistake. */
  readonly hadInstances?: boolean;
  /** Of a service with rules. */
  readonly routes?: readonly RouteTraffic[];
  /** Counted beside the instances, for all of their callers, some of which report the same requests. */
  readonly isServed?: boolean;
  /** With `isServed`, from programs that have an identity. A row without counts has open connections. */
  readonly callers?: readonly CallerTraffic[];
  /** With `isServed`: programs that other machines can reach around their inbound port, as `ID at HOST:PORT`. */
  readonly openPorts?: readonly string[];
  /** Whether the source reaches all endpoints by TLS. Default: `false`. */
  readonly isEncrypted?: boolean;
}

/** A report from beside the instances, without a request. */
export const SERVED_NOTHING = {
  source: "",
  endpoints: [],
  retries: 0,
  unavailable: 0,
  isServed: true,
} as const;
