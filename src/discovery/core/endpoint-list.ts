/** Server-side endpoint selection for clients in simple mode. */
import { isUsable, selectLevels } from "../../balancing/core/candidates.ts";
import type { RankedEndpoint } from "../../balancing/core/endpoint-class.ts";
import { type EndpointHealth, SERVING } from "../../balancing/core/endpoint-health.ts";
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

/** An endpoint with a copy of what the selection reads. Reading that from a registry's endpoint takes ten times as long. */
export function listEntryOf(listed: Endpoint): ListEntry {
  const { priority, weight, state, isInMaintenance } = listed;
  return { listed, endpoint: { priority, weight, state, isInMaintenance }, health: SERVING };
}

export interface ListEntry {
  readonly listed: Endpoint;
  readonly endpoint: RankedEndpoint & Pick<Endpoint, "priority">;
  readonly health: EndpointHealth;
}

/** Selects endpoints as agents do, but avoids suspect endpoints, because a simple client cannot eject dead ones. */
export function endpointListOf(all: readonly ListEntry[]): EndpointList {
  const levels = selectLevels(all);
  const endpoints: Endpoint[] = [];
  const backups: ListEntry[] = [];
  for (const { loads, share } of levels) {
    const trusted = loads.filter((entry) => !isSuspect(entry));
    const isEnough = trusted.length > 0 && MAX_LOAD_FACTOR * weightOf(trusted) >= weightOf(loads);
    const chosen = isEnough ? trusted : loads;
    if (isEnough) backups.push(...loads.filter(isSuspect));
    // If other priorities also get requests, the weights must also express this priority's share.
    const factor = levels.length > 1 ? (FULL_WEIGHT * share) / weightOf(chosen) : 1;
    for (const { listed, endpoint } of chosen) {
      const weight = Math.max(1, Math.round(factor * endpoint.weight));
      endpoints.push(weight === endpoint.weight ? listed : withWeight(listed, weight));
    }
  }
  const isIdle = ({ endpoint }: ListEntry): boolean =>
    !levels.some(({ priority }) => priority === endpoint.priority);
  const ordered = [...backups, ...all.filter(isIdle)]
    .filter(isUsable)
    .sort(
      (a, b) =>
        a.endpoint.priority - b.endpoint.priority || Number(isSuspect(a)) - Number(isSuspect(b)),
    );
  return { endpoints, backups: ordered.map(({ listed }) => listed) };
}

function isSuspect({ endpoint }: ListEntry): boolean {
  return endpoint.state === "suspect";
}

function weightOf(entries: readonly ListEntry[]): number {
  return entries.reduce((sum, { endpoint }) => sum + endpoint.weight, 0);
}
