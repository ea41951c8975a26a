import type { Endpoint } from "../../shared/core/endpoint.ts";
import {
  EJECTED_PENALTY,
  endpointRank,
  ORDINARY_RANK,
  type RankedEndpoint,
  UNUSABLE_RANK,
} from "./endpoint-class.ts";
import type { EndpointLoad } from "./endpoint-load.ts";
import { priorityShares } from "./priority-shares.ts";

/** What the selection knows about an endpoint. */
interface Candidate extends Pick<EndpointLoad, "health"> {
  readonly endpoint: RankedEndpoint & Pick<Endpoint, "priority">;
}

/** Endpoints of one priority that get requests. */
export interface PriorityLevel<T extends Candidate = EndpointLoad> {
  /** 0 for primaries, higher for backups. */
  readonly priority: number;
  readonly loads: readonly T[];
  /** The level's share of requests. Above 0; the shares of all levels sum to 1. */
  readonly share: number;
  /** The failing endpoints of this priority. Default: none. */
  readonly failing?: readonly T[];
}

/**
 * Selects the endpoints that may be picked. Backups take the overflow when over a sixth of the primaries are
 * unhealthy, and everything when no primary is usable. If no endpoint is usable, selects the best-ranked endpoints
 * that have the lowest priority number.
 * @returns at least one level, lowest priority number first; the level is empty if no endpoint can serve
 */
export function selectLevels<T extends Candidate>(loads: Iterable<T>): readonly PriorityLevel<T>[] {
  const all = [...loads];
  const levels = ordinaryLevels(all);
  return levels.length > 0 ? levels : [lastResort(all)];
}

/** True for an endpoint that is not a last resort, whatever its priority. A skipped endpoint is still usable. */
export function isUsable(load: Candidate): boolean {
  return classOf(load) === ORDINARY_RANK;
}

interface Capacity<T> {
  readonly priority: number;
  readonly usable: T[];
  readonly failing: T[];
  usableWeight: number;
  /** The total weight, including failing endpoints. Draining endpoints are excluded: a drain is not a failure. */
  weight: number;
}

function ordinaryLevels<T extends Candidate>(loads: readonly T[]): PriorityLevel<T>[] {
  const capacities = capacitiesOf(loads).sort((a, b) => a.priority - b.priority);
  const shares = priorityShares(
    capacities[0]?.weight ?? 0,
    capacities.map(({ usable, usableWeight }) => (usable.length === 0 ? 0 : usableWeight)),
  );
  return capacities.flatMap(({ priority, usable, failing }, i) => {
    const share = shares[i] ?? 0;
    if (share === 0) return [];
    return {
      priority,
      loads: withoutSkipped(usable),
      share,
      ...(failing.length > 0 && { failing }),
    };
  });
}

function capacitiesOf<T extends Candidate>(loads: readonly T[]): Capacity<T>[] {
  const byPriority = new Map<number, Capacity<T>>();
  for (const load of loads) {
    const { priority, weight, state } = load.endpoint;
    if (weight === 0 || state === "draining") continue;
    let capacity = byPriority.get(priority);
    if (capacity === undefined) {
      capacity = { priority, usable: [], failing: [], usableWeight: 0, weight: 0 };
      byPriority.set(priority, capacity);
    }
    capacity.weight += weight;
    // Only health checks reduce a level's capacity at once, because a backup may be read-only, cold or far away.
    if (state !== "unhealthy" && !load.health.spills) capacity.usableWeight += weight;
    (isUsable(load) ? capacity.usable : capacity.failing).push(load);
  }
  return [...byPriority.values()];
}

function lastResort<T extends Candidate>(loads: readonly T[]): PriorityLevel<T> {
  let candidates: T[] = [];
  let bestClass = UNUSABLE_RANK;
  let bestPriority = Number.POSITIVE_INFINITY;
  for (const load of loads) {
    const candidateClass = classOf(load);
    if (candidateClass === UNUSABLE_RANK || candidateClass > bestClass) continue;
    const { priority } = load.endpoint;
    if (candidateClass < bestClass || priority < bestPriority) {
      bestClass = candidateClass;
      bestPriority = priority;
      candidates = [];
    }
    if (priority === bestPriority) candidates.push(load);
  }
  return {
    priority: candidates.length === 0 ? 0 : bestPriority,
    loads: withoutSkipped(candidates),
    share: 1,
  };
}

/** Skipped endpoints count towards their level's share, so their requests go to their peers and never to a backup. */
function withoutSkipped<T extends Candidate>(loads: readonly T[]): readonly T[] {
  const others = loads.filter(({ health }) => health.state !== "skipped");
  return others.length > 0 ? others : loads;
}

function classOf({ endpoint, health: { state } }: Candidate): number {
  const known = endpointRank(endpoint);
  const isOut = state === "failed" || state === "on-trial";
  return known !== UNUSABLE_RANK && isOut ? known + EJECTED_PENALTY : known;
}
