import { EJECTED, endpointClass, ORDINARY, UNUSABLE } from "./endpoint-class.ts";
import type { EndpointLoad } from "./endpoint-load.ts";

/** Endpoints of one priority that get requests. */
export interface Level {
  /** Masters have 0, backups more. */
  readonly priority: number;
  readonly loads: readonly EndpointLoad[];
  /** Of the requests: above 0, and 1 for all levels together. */
  readonly share: number;
  /** The endpoints of this priority that fail. Default: none. */
  readonly failing?: readonly EndpointLoad[];
}

/**
 * How much more than usual each endpoint may get when others fail, before the next level helps. Source: Envoy,
 * `overprovisioning_factor`. There it is 1.4, with which servers that are 80 % busy drown in the simulation.
 */
const OVERPROVISIONING = 1.2;

/**
 * The endpoints that may be picked now: masters, and backups for what the masters cannot take because more than a sixth of
 * them fails. When no endpoint is ordinary, those with the lowest priority number in the best class that has any.
 *
 * @returns at least one level, the lowest priority number first; without endpoints that can take requests it is empty
 */
export function selectLevels(loads: Iterable<EndpointLoad>): readonly Level[] {
  const all = [...loads];
  const levels = ordinaryLevels(all);
  return levels.length > 0 ? levels : [lastResort(all)];
}

/** True for an endpoint that normally receives requests, whatever its priority. */
export function isUsable(load: EndpointLoad): boolean {
  return classOf(load) === ORDINARY;
}

interface Capacity {
  readonly priority: number;
  readonly usable: EndpointLoad[];
  readonly failing: EndpointLoad[];
  usableWeight: number;
  /** With those that fail. Weight 0 and drains are decisions, not failures. */
  weight: number;
}

function ordinaryLevels(loads: readonly EndpointLoad[]): Level[] {
  const capacities = capacitiesOf(loads).sort((a, b) => a.priority - b.priority);
  const normal = capacities[0]?.weight ?? 0;
  const levels: Level[] = [];
  let taken = 0;
  for (const { priority, usable, failing, usableWeight } of capacities) {
    const share = Math.min(1 - taken, (OVERPROVISIONING * usableWeight) / normal);
    if (share < MIN_SHARE) continue;
    levels.push({ priority, loads: usable, share, ...(failing.length > 0 && { failing }) });
    taken += share;
  }
  // When all levels together are too small, each endpoint gets the same part of what is left.
  return levels.map((level) => ({ ...level, share: level.share / taken }));
}

/** Less is a rounding error. */
const MIN_SHARE = 1e-9;

function capacitiesOf(loads: readonly EndpointLoad[]): Capacity[] {
  const byPriority = new Map<number, Capacity>();
  for (const load of loads) {
    const { priority, weight, state } = load.endpoint;
    if (weight === 0 || state === "draining") continue;
    let capacity = byPriority.get(priority);
    if (capacity === undefined) {
      capacity = { priority, usable: [], failing: [], usableWeight: 0, weight: 0 };
      byPriority.set(priority, capacity);
    }
    capacity.weight += weight;
    if (isUsable(load)) capacity.usableWeight += weight;
    (isUsable(load) ? capacity.usable : capacity.failing).push(load);
  }
  return [...byPriority.values()];
}

function lastResort(loads: readonly EndpointLoad[]): Level {
  let candidates: EndpointLoad[] = [];
  let bestClass = UNUSABLE;
  let bestPriority = Number.POSITIVE_INFINITY;
  for (const load of loads) {
    const candidateClass = classOf(load);
    if (candidateClass === UNUSABLE || candidateClass > bestClass) continue;
    const { priority } = load.endpoint;
    if (candidateClass < bestClass || priority < bestPriority) {
      bestClass = candidateClass;
      bestPriority = priority;
      candidates = [];
    }
    if (priority === bestPriority) candidates.push(load);
  }
  return { priority: candidates.length === 0 ? 0 : bestPriority, loads: candidates, share: 1 };
}

function classOf({ endpoint, ejection }: EndpointLoad): number {
  const known = endpointClass(endpoint);
  return known === UNUSABLE || ejection === undefined ? known : known + EJECTED;
}
