import type { EndpointState } from "../core/model/endpoint.ts";

/**
 * Where requests to a service go, and why: what an agent's `/explain` page and `weir explain -o json` show. Ages and times are
 * in milliseconds; `null` stands for what is unknown.
 */
export interface ServiceExplanation {
  /** `namespace/service`. */
  readonly service: string;
  readonly policy: string;
  /** What a hashing policy takes for the client: `ip`, `path`, `header:NAME` or `cookie:NAME`; `null` with any other policy. */
  readonly hashOn: string | null;
  /** Where clients keep the name of their instance, `cookie:NAME` or `header:NAME`: they stay there. `null` without sessions. */
  readonly session: string | null;
  readonly list: ListSource;
  /** How many picks of the policy the probabilities come from; 1 when a key was given. */
  readonly picks: number;
  /** How weights follow load, or why they do not; `""` without `weights: auto`. Only a control plane says it. */
  readonly weights?: string;
  /** Ordered by id. */
  readonly endpoints: readonly EndpointExplanation[];
}

/** Where the list of endpoints comes from, with their states, weights and priorities. */
export interface ListSource {
  /** `disk`: an agent's file, until a control plane answers. */
  readonly source: "replica" | "disk";
  /** The replica that sent it; `""` for one on disk. */
  readonly replicaId: string;
  /** Since the last change; of a list on disk, since it was saved. */
  readonly ageMs: number | null;
  /** Why it may be out of date; `""` for a live one. */
  readonly problem: string;
}

export interface EndpointExplanation {
  readonly id: string;
  readonly address: string;
  readonly state: EndpointState;
  readonly weight: number;
  /** What sets its static weight: `registration`, `instance` or `label`. Only a control plane says it. */
  readonly weightSource?: string;
  /** What its weight is made of, for people. */
  readonly weightWhy?: string;
  readonly priority: number;
  /** That the next request goes there, 0 to 1. With a policy that takes turns: its share of them. */
  readonly probability: number;
  /** What keeps requests away, or would if there were a better endpoint; see `Reason` in core. `null` for an ordinary candidate. */
  readonly reason: { readonly by: string; readonly why: string } | null;
  readonly ejection: {
    readonly why: string;
    readonly forMs: number;
    /** `null` while connecting to it is tried in the background. */
    readonly endsInMs: number | null;
  } | null;
  /** The agent's own measurements; `null` from a control plane. */
  readonly measured: {
    readonly inFlight: number;
    /** An average in which a failure counts as 5 s or more; `null` before the first response. */
    readonly responseMs: number | null;
    /** Since the last response that counted. */
    readonly responseAgeMs: number | null;
    /** Of the last 20 requests or so, 0 to 1. */
    readonly successRate: number;
  } | null;
  /** What the endpoint said of itself last. */
  readonly report: {
    readonly inFlight: number;
    readonly idleMs: number;
    readonly errorRate: number;
    readonly ageMs: number;
    /** `adaptive` goes by each report once; the answer to that request brings the next one. */
    readonly isUsed: boolean;
  } | null;
}
