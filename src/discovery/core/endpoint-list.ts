/** Server-side endpoint selection for clients in simple mode. */
import {
  type Candidate,
  isUsable,
  type PriorityLevel,
  selectLevels,
} from "../../balancing/core/candidates.ts";
import { SERVING } from "../../balancing/core/endpoint-health.ts";
import type { Endpoint } from "../../shared/core/endpoint.ts";
import { withWeight } from "./weighted-endpoint.ts";

/** Suspect endpoints are excluded only if that raises the load on healthy endpoints by at most this factor. */
const MAX_LOAD_FACTOR = 4;

/** The highest weight of an endpoint. */
const FULL_WEIGHT = 10_000;

export interface EndpointList {
  /** The active endpoints, which share requests in proportion to their weights. All weights are above 0. */
  readonly endpoints: readonly Endpoint[];
  /** Fallbacks for requests that cannot connect to any of `endpoints`, best first. */
  readonly backups: readonly Endpoint[];
}

/** Selects endpoints as agents do, but avoids suspect endpoints, because a simple client cannot eject dead ones. */
export function endpointListOf(all: readonly Endpoint[]): EndpointList {
  const loads = all.map((endpoint) => ({ endpoint, health: SERVING }));
  const levels = selectLevels(loads);
  const endpoints = ([] as Endpoint[]).concat(
    ...levels.map((level) => weighted(level, levels.length > 1)),
  );
  if (endpoints.length === all.length) return { endpoints, backups: [] };
  const chosen = new Set(endpoints.map(({ id }) => id));
  const backups = loads
    .filter((load) => isUsable(load) && !chosen.has(load.endpoint.id))
    .map(({ endpoint }) => endpoint)
    .sort((a, b) => a.priority - b.priority || Number(isSuspect(a)) - Number(isSuspect(b)));
  return { endpoints, backups };
}

/**
 * Weights the endpoints of one priority.
 * @param isShared whether other priorities also get requests, so that the weights must also express this priority's
 * share
 */
function weighted({ loads, share }: PriorityLevel<Candidate>, isShared: boolean): Endpoint[] {
  const all = loads.map(({ endpoint }) => endpoint);
  const unsuspected = all.filter((endpoint) => !isSuspect(endpoint));
  const isEnough =
    unsuspected.length > 0 && MAX_LOAD_FACTOR * weightOf(unsuspected) >= weightOf(all);
  const chosen = isEnough ? unsuspected : all;
  const factor = isShared ? (FULL_WEIGHT * share) / weightOf(chosen) : 1;
  return chosen.map((endpoint) =>
    withWeight(endpoint, Math.max(1, Math.round(factor * endpoint.weight))),
  );
}

function isSuspect({ state }: Endpoint): boolean {
  return state === "suspect";
}

function weightOf(endpoints: readonly Endpoint[]): number {
  return endpoints.reduce((sum, { weight }) => sum + weight, 0);
}
