import { BoundedTable, type OnRowDropped } from "./bounded-table.ts";
import { type Gaps, SlidingWindow } from "./sliding-window.ts";
import { STATS_WINDOW } from "./stats-windows.ts";
import type { RouteTraffic } from "./traffic-report.ts";

/** The limit on pairs of rule and backend per service, as agents send the names. Fits 1,000 rules × 4 backends. */
export const MAX_ROUTE_ROWS = 4_000;

/** A rule without requests for this long is forgotten, with its metric series. */
const FORGET_AFTER_MS = 600_000;

export type RouteSum = { -readonly [Name in keyof RouteTraffic]: RouteTraffic[Name] };

export interface RouteTrafficStats extends Pick<RouteTraffic, "rule" | "backend"> {
  readonly perSecond: number;
  readonly failedShare: number;
  readonly meanMs: number;
}

export function routeRowKey({ rule, backend }: RouteTraffic): string {
  return `${rule} ${backend}`;
}

export function newRouteSum({ rule, backend }: RouteTraffic): RouteSum {
  return { rule, backend, succeeded: 0, failed: 0, latencySumMs: 0 };
}

export function addRouteCounts(sum: RouteSum, more: RouteTraffic): void {
  sum.succeeded += more.succeeded;
  sum.failed += more.failed;
  sum.latencySumMs += more.latencySumMs;
}

interface Entry {
  /** The cumulative counts, from this replica's own agents only. */
  readonly total: RouteSum;
  readonly recent: SlidingWindow<RouteSum>;
  readonly sinceMs: number;
}

export class RouteStatsStore {
  readonly #entries: BoundedTable<Entry>;
  readonly #gaps: Gaps | undefined;

  constructor(onDropped?: OnRowDropped, gaps?: Gaps) {
    this.#gaps = gaps;
    this.#entries = new BoundedTable(MAX_ROUTE_ROWS, "reject", onDropped);
  }

  /** @param isOwn whether this replica's agents reported the traffic */
  record(routes: readonly RouteTraffic[], isOwn: boolean, nowMs: number, isLate = false): void {
    for (const route of routes) {
      const entry = this.#entries.use(routeRowKey(route), () => newEntry(route, nowMs), nowMs);
      if (entry === undefined) continue;
      if (!isLate) addRouteCounts(entry.recent.current(nowMs), route);
      if (isOwn) addRouteCounts(entry.total, route);
    }
  }

  totals(): RouteTraffic[] {
    return this.#entries.rows().map(({ total }) => total);
  }

  stats(nowMs: number): RouteTrafficStats[] {
    return this.#entries.rows().map(({ total, recent, sinceMs }) => {
      const sum = newRouteSum(total);
      for (const slice of recent.slices(nowMs)) addRouteCounts(sum, slice);
      const ended = sum.succeeded + sum.failed;
      return {
        rule: sum.rule,
        backend: sum.backend,
        perSecond: ended / recent.seconds(nowMs, sinceMs, this.#gaps),
        failedShare: sum.failed / Math.max(1, ended),
        meanMs: sum.latencySumMs / Math.max(1, ended),
      };
    });
  }

  forgetSilent(nowMs: number): void {
    this.#entries.expire(nowMs - FORGET_AFTER_MS);
  }
}

function newEntry(route: RouteTraffic, nowMs: number): Entry {
  const total = newRouteSum(route);
  const recent = new SlidingWindow({ ...STATS_WINDOW, newSlice: () => newRouteSum(total) });
  // The first report covers the preceding second.
  return { total, recent, sinceMs: nowMs - 1_000 };
}
