/** The yardstick. It counts lost requests, and compares them with those of two strategies that need no proxy. */
import { type Arrival, isBlocked } from "./arrivals.ts";
import { ModelInstance } from "./instance.ts";
import { placesOf } from "./layout.ts";
import type { RequestRecord } from "./request-record.ts";
import { hasBackup, type Scenario } from "./scenario.ts";

/** The default timeout of an HTTP request in the manual. The fixed strategies have it too. */
export const HTTP_TIMEOUT_MS = 15_000;

/** Lost requests beyond those of the better fixed strategy, as a share of the requests during the fault. */
export interface Regret {
  readonly own: number;
  readonly ofStaying: number;
  readonly requests: number;
}

/** @returns `undefined` unless all primaries have the condition, and there is a backup */
export function regretOf(
  scenario: Scenario,
  records: readonly RequestRecord[],
): Regret | undefined {
  const { fromMs, untilMs, affected, primaries } = scenario;
  const arrivals = records.map(({ arrival }) => arrival);
  const isDuring = ({ atMs }: Arrival): boolean => atMs >= fromMs && atMs < untilMs;
  const requests = arrivals.filter(isDuring).length;
  if (!hasBackup(scenario) || affected < primaries || requests === 0) return undefined;
  const staying = countLost(scenario, arrivals, () => false);
  const best = Math.min(staying, countLost(scenario, arrivals, isDuring));
  const lost = records.filter(({ result }) => result !== "ok").length;
  return {
    own: Math.max(0, lost - best) / requests,
    ofStaying: (staying - best) / requests,
    requests,
  };
}

function countLost(
  scenario: Scenario,
  arrivals: readonly Arrival[],
  goesToBackup: (arrival: Arrival) => boolean,
): number {
  const clock = { nowMs: 0, after: () => () => undefined };
  const instances = placesOf(scenario).map((place) => new ModelInstance(place, scenario, clock));
  const timeoutMs = scenario.traffic === "http" ? HTTP_TIMEOUT_MS : Number.POSITIVE_INFINITY;
  const open = new Map<number, { sinceMs: number; untilMs: number }>();
  return arrivals.filter((arrival) => {
    const { atMs, customer, patienceMs, isSide } = arrival;
    const { sinceMs = 0, untilMs = 0 } = open.get(customer) ?? {};
    if (atMs < untilMs && isBlocked(scenario, arrival, sinceMs)) return true;
    clock.nowMs = atMs;
    const instance = instances.at(goesToBackup(arrival) ? -1 : 0) as ModelInstance;
    const { afterMs, result } = instance.react(arrival);
    const waitMs = Math.min(afterMs, patienceMs, timeoutMs);
    if (!isSide) open.set(customer, { sinceMs: atMs, untilMs: atMs + waitMs });
    return result !== "ok" || waitMs < afterMs;
  }).length;
}
