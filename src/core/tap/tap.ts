import type { TappedRequest } from "./tapped-requests.ts";
import type { ServiceCounters } from "./traffic-counters.ts";

/** Clients look at least once a second; a tap without a poll for this long has lost its client. */
export const TAP_ENDS_AFTER_MS = 5_000;

/** How long an agent counts attempts before it answers. */
export const COUNT_MS = 1_000;

/** In one batch: more than a person reads, and with `MAX_ROWS` within a message of the bus. */
export const MAX_REQUESTS = 200;

/** Services and endpoints in one batch. */
export const MAX_ROWS = 2_000;

/** What a client wants to see; `proto/weir/v1/tap.proto` documents the fields. */
export interface TapQuery {
  readonly tapId: string;
  readonly namespace: string;
  readonly service: string;
  readonly agentId: string;
  readonly onlyFailed: boolean;
  readonly counts: boolean;
}

/** What passed one agent or many: requests, or the attempts of one second. */
export interface Tapped {
  readonly requests: readonly TappedRequest[];
  readonly services: readonly ServiceCounters[];
  /** Requests, or busy services and endpoints, that did not fit. */
  readonly leftOut: number;
}

export const NOTHING_TAPPED: Tapped = { requests: [], services: [], leftOut: 0 };

/** A replica's question to one agent. */
export interface TapQuestion {
  readonly number: number;
  readonly query: TapQuery;
  /** The most requests or rows in the answer. */
  readonly limit: number;
}

export interface TapAnswer extends Tapped {
  /** Of the question. */
  readonly number: number;
  /** Why the agent refuses; `""` when it does not. */
  readonly problem: string;
}

/** Traffic that a poll could not see. */
export interface TapGap {
  /** `""` when it is about several agents. */
  readonly agentId: string;
  readonly replicaId: string;
  readonly message: string;
}

/** The result of one poll of many agents. */
export interface TapBatch extends Tapped {
  /** Those that answered. */
  readonly agentIds: readonly string[];
  readonly gaps: readonly TapGap[];
}

/** A batch that saw nothing, and says why. */
export function missing(replicaId: string, agentId: string, message: string): TapBatch {
  return { ...NOTHING_TAPPED, agentIds: [], gaps: [{ agentId, replicaId, message }] };
}
