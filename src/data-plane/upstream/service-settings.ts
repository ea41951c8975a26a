import type { Balancing } from "../../core/balancing/balancing.ts";
import type { Subset } from "../../core/balancing/subset.ts";
import type { CloseOccasion } from "../../core/balancing/unwanted-connections.ts";
import type { Locality } from "../../core/model/instance.ts";
import type { RetryBudgetOptions } from "../../core/resilience/retry-budget.ts";
import type { RouteMatch } from "../../core/routing/match.ts";

/** How requests to one service are handled. */
export interface ServiceSettings extends Balancing {
  readonly connectTimeoutMs: number;
  /** The connect timeout also limits the wait for a free connection. Default: a request waits until its own timeout. */
  readonly limitsPoolWait?: boolean;
  readonly requestTimeoutMs: number;
  /** Calls to an undeclared name then have no such timeout. */
  readonly sparesUndeclared?: boolean;
  readonly idleTimeoutMs: number;
  /** Attempts beyond the first; 0 switches retries off. */
  readonly retryAttempts: number;
  /** Default: 20 % of requests, and 10 per second. */
  readonly retryBudget?: RetryBudgetOptions;
  readonly maxConnectionsPerEndpoint: number;
  /** See `AttemptLimits`. */
  readonly poolSharers?: number;
  /** Where this agent is. Default: unknown. */
  readonly locality?: Locality;
  /** Default: all endpoints. */
  readonly subset?: Subset;
  /** Name of the port to use. Default: the one that fits the protocol of the request best. */
  readonly port?: string;
  /** Default: connections stay open, unless their instance is evicted. */
  readonly closeConnectionsOn?: readonly CloseOccasion[];
}

/**
 * The share of the connect timeout that an endpoint gets while another one can be tried: 250 ms by default. Within a
 * data centre connecting takes a millisecond, and across an ocean less than this.
 */
const QUICK_CONNECT_SHARE = 0.25;

/** The settings with a shorter time to connect. */
export function quickLimitsOf(settings: ServiceSettings) {
  return {
    ...settings,
    handshakeTimeoutMs: Math.ceil(settings.connectTimeoutMs * QUICK_CONNECT_SHARE),
  };
}

export function requestTimeoutOf(settings: ServiceSettings, route: RouteMatch | undefined): number {
  const isSpared = settings.sparesUndeclared === true && route?.isUndeclared === true;
  return isSpared ? Number.POSITIVE_INFINITY : settings.requestTimeoutMs;
}

/** Whether a balancer that was built for one of the settings also fits the other. */
export function isBalancedAlike(one: ServiceSettings, other: ServiceSettings): boolean {
  const keyOf = ({ policy, maxLoad, locality, subset }: ServiceSettings): string =>
    JSON.stringify([policy, maxLoad, locality, subset]);
  return keyOf(one) === keyOf(other);
}
