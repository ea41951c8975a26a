import type { ServiceKey } from "../model/names.ts";
import type { MatchSpec } from "../routing/route-spec.ts";

/** The document that protects a service from overload, as it is stored. docs/tasks/limits.md describes the fields. */

export const LIMITS_KIND = "Limits";

/** The agents that send a service's requests, or the inbound listeners that receive them. */
export type LimitPlace = "callers" | "instances";

export interface RateSpec {
  readonly name: string;
  readonly perSecond: number;
  /** Default: the requests of a second. */
  readonly burst?: number | undefined;
  /** Default: every request. */
  readonly matches?: readonly MatchSpec[] | undefined;
  /** `caller`, `ip`, `path`, `header:NAME`, `cookie:NAME` or `claim:NAME`: each value has the rate for itself. */
  readonly per?: string | undefined;
  /** It holds for all agents together, and not for each. */
  readonly shared?: boolean | undefined;
  /** Default: `callers`. */
  readonly at?: LimitPlace | undefined;
}

/** The claim of a verified token by which a rate counts, if it does. */
export function claimOf({ per }: Pick<RateSpec, "per">): string | undefined {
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

/** One rate of a service, for one value of its `per`. */
export interface LimitName {
  readonly service: ServiceKey;
  readonly limit: string;
  /** A hash, because the value may be a secret; `""` without a value. */
  readonly key: string;
}

/** The requests that an agent got for a shared rate, allowed or not. */
export interface LimitDemand extends LimitName {
  readonly perSecond: number;
}

export interface LimitShare extends LimitName {
  /** Of the rate, above 0 and up to 1. */
  readonly share: number;
}

/** What the control plane tells one agent. */
export interface LimitShares {
  readonly shares: readonly LimitShare[];
  /** Services that it serves, and must watch for the limits of its inbound listeners. */
  readonly toWatch: readonly ServiceKey[];
}

/** Of one agent in one second: the busiest keys. */
export const MAX_DEMANDS = 500;
