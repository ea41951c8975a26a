import type { TappedRequest } from "./tapped-requests.ts";
import type { ServiceCounters } from "./traffic-counters.ts";

/** A tap ends after this long without a poll. Clients poll at least once a second. */
export const TAP_IDLE_TIMEOUT_MS = 5_000;

/** How long an agent counts attempts before it answers. */
export const TAP_COUNT_INTERVAL_MS = 1_000;

/** The maximum requests per batch: more than a person can read, and with `MAX_TAP_ROWS` still within one bus message. */
export const MAX_TAP_REQUESTS = 200;

/** The maximum number of services and endpoints in one batch. */
export const MAX_TAP_ROWS = 2_000;

/** A client's selection of traffic to tap. `proto/weir/v1/tap.proto` documents the fields. */
export interface TapQuery {
  readonly tapId: string;
  readonly namespace: string;
  readonly service: string;
  readonly agentId: string;
  readonly onlyFailed: boolean;
  readonly counts: boolean;
}

/** The traffic that one or more agents captured: individual requests, or one second of attempt counters. */
export interface TappedTraffic {
  readonly requests: readonly TappedRequest[];
  readonly services: readonly ServiceCounters[];
  /** The number of requests, or busy services and endpoints, that exceeded the limits. */
  readonly leftOut: number;
}

export const NOTHING_TAPPED: TappedTraffic = { requests: [], services: [], leftOut: 0 };

export interface AgentTapRequest {
  readonly number: number;
  readonly query: TapQuery;
  /** The maximum number of requests or rows in the answer. */
  readonly limit: number;
}

export interface AgentTapResponse extends TappedTraffic {
  /** The number of the tap request that this response answers. */
  readonly number: number;
  /** The reason why the agent rejected the request; `""` on success. */
  readonly problem: string;
}

/** An agent or replica whose traffic is missing from a poll. */
export interface TapGap {
  /** `""` if the gap affects several agents. */
  readonly agentId: string;
  readonly replicaId: string;
  readonly message: string;
}

/** The result of one poll of many agents. */
export interface TapBatch extends TappedTraffic {
  readonly agentIds: readonly string[];
  readonly gaps: readonly TapGap[];
}

export function tapBatchWithGap(replicaId: string, agentId: string, message: string): TapBatch {
  return { ...NOTHING_TAPPED, agentIds: [], gaps: [{ agentId, replicaId, message }] };
}
