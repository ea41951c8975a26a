import { LONGEST_EJECTION_MS } from "../../../../core/resilience/ejection-time.ts";
import type {
  CircuitBreakers,
  OutlierDetection,
} from "../../../../gen/envoy/config/cluster/v3/cluster.ts";
import { RoutingPriority } from "../../../../gen/envoy/config/core/v3/base.ts";
import { msToDuration } from "../../../../io/wire/duration.ts";

/** Clients stop at 1,024 requests by themselves. Limits belong to those that know the service. */
const NO_LIMIT = 4_294_967_295;

/**
 * Envoy allows three retries at a time by default. Its budget counts concurrent retries, and also those of requests that
 * were never sent, which cost an agent nothing: it has to cover all requests of one crashed instance of two.
 */
const RETRY_BUDGET = { budgetPercent: { value: 100 }, minRetryConcurrency: 1_000 };

/** gRPC's libraries read only the limit of requests. */
export const CIRCUIT_BREAKERS: CircuitBreakers = {
  thresholds: [
    {
      priority: RoutingPriority.DEFAULT,
      maxConnections: NO_LIMIT,
      maxPendingRequests: NO_LIMIT,
      maxRequests: NO_LIMIT,
      retryBudget: RETRY_BUDGET,
    },
  ],
};

const FAILURES = 5;

const EJECTION = {
  baseEjectionTime: msToDuration(4_000),
  maxEjectionTime: msToDuration(LONGEST_EJECTION_MS),
  // On by default, and it needs five endpoints.
  enforcingSuccessRate: 0,
};

/** Five failures in a row: 5xx responses, resets and failed connects. */
export const ENVOY_OUTLIERS: OutlierDetection = {
  ...EJECTION,
  consecutive5xx: FAILURES,
  // Ejections end only at these times.
  interval: msToDuration(1_000),
  // Envoy counts the candidate in: one of two, one of three, and never the only one.
  maxEjectionPercent: 50,
  failurePercentageThreshold: undefined,
  enforcingFailurePercentage: undefined,
  failurePercentageMinimumHosts: undefined,
  failurePercentageRequestVolume: undefined,
};

/** gRPC's libraries know no failures in a row, only their share in an interval. Source: gRFC A50. */
export const GRPC_OUTLIERS: OutlierDetection = {
  ...EJECTION,
  consecutive5xx: undefined,
  interval: msToDuration(2_000),
  // They eject while fewer than this are out: one of two, and one of three.
  maxEjectionPercent: 33,
  // High, because every status but OK counts, NOT_FOUND too.
  failurePercentageThreshold: 90,
  enforcingFailurePercentage: 100,
  failurePercentageMinimumHosts: 2,
  failurePercentageRequestVolume: FAILURES,
};
