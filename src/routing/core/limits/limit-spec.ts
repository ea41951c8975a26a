import type { ServiceKey } from "../../../shared/core/names.ts";
import type { MatchSpec } from "../route-spec.ts";

/** The resource kind that protects a service from overload. docs/tasks/limits.md describes the fields. */

export const LIMITS_KIND = "Limits";

/** Where a limit is enforced: at the calling agents, or at the instances' inbound listeners. */
export type LimitLocation = "callers" | "instances";

export interface RateSpec {
  readonly name: string;
  readonly perSecond: number;
  /** The maximum burst size. Default: one second's worth of requests. */
  readonly burst?: number | undefined;
  /** The requests to which the rate applies. Default: all requests. */
  readonly matches?: readonly MatchSpec[] | undefined;
  /** The limit's key: `caller`, `ip`, `path`, `header:NAME`, `cookie:NAME` or `claim:NAME`. Values count separately. */
  readonly per?: string | undefined;
  /** Whether the rate applies to all agents combined, rather than to each agent. */
  readonly shared?: boolean | undefined;
  /** Where the limit is enforced. Default: `callers`. */
  readonly at?: LimitLocation | undefined;
}

export function claimKeyOf({ per }: Pick<RateSpec, "per">): string | undefined {
  return per?.startsWith("claim:") === true ? per.slice("claim:".length) : undefined;
}

export interface ConcurrencySpec {
  readonly max: number;
  readonly queue?: number | undefined;
  readonly wait?: string | undefined;
}

export interface LimitsSpec {
  readonly rates?: readonly RateSpec[] | undefined;
  readonly concurrency?: ConcurrencySpec | undefined;
}

/** Identifies one rate limit of a service, for one value of its `per` key. */
export interface RateLimitId {
  readonly service: ServiceKey;
  readonly limit: string;
  /** A hash of the `per` value, because the value may be a secret; `""` if there is no value. */
  readonly key: string;
}

/** The rate of requests, both allowed and rejected, that an agent received for a shared limit. */
export interface LimitDemand extends RateLimitId {
  readonly perSecond: number;
}

export interface LimitShare extends RateLimitId {
  /** The agent's share of the rate, above 0 and up to 1. */
  readonly share: number;
}

export interface LimitShares {
  readonly shares: readonly LimitShare[];
  /** The services that the agent serves, and must watch to get the limits of its inbound listeners. */
  readonly toWatch: readonly ServiceKey[];
}

/** The maximum number of demands that one agent reports per second. The busiest keys are reported. */
export const MAX_DEMANDS = 500;
