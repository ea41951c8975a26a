import { type ServiceKey, serviceKey } from "../model/names.ts";
import type { RouteTraffic, ServiceTraffic } from "./traffic-report.ts";

/** Of one service: agents choose the names. A thousand rules with four backends each fit. */
const MAX_ROUTES = 4_000;
const MAX_NAME_LENGTH = 512;

/** Figures are means over about this time. */
const RECENT_MS = 10_000;

/** A rule without requests for this long is forgotten, with its metric series. */
const FORGET_AFTER_MS = 600_000;

type Counts = { -readonly [Name in "succeeded" | "failed" | "latencySumMs"]: number };

/** What one rule sends to one backend now. */
export interface RouteTrafficStats extends Pick<RouteTraffic, "rule" | "backend"> {
  readonly perSecond: number;
  readonly failedShare: number;
  readonly meanMs: number;
}

/** Sums by rule and backend, within a limit. */
export class RouteSums<Sum extends RouteTraffic & Counts> {
  readonly byName = new Map<string, Sum>();

  /** @param begin makes a sum from one without counts. @returns `undefined` when there is no room */
  of(
    { rule, backend }: RouteTraffic,
    begin: (empty: RouteTraffic & Counts) => Sum,
  ): Sum | undefined {
    const name = `${rule} ${backend}`;
    const known = this.byName.get(name);
    if (known !== undefined || this.byName.size >= MAX_ROUTES || name.length > MAX_NAME_LENGTH)
      return known;
    const sum = begin({ rule, backend, succeeded: 0, failed: 0, latencySumMs: 0 });
    this.byName.set(name, sum);
    return sum;
  }
}

export function addCounts(sum: Counts | undefined, more: RouteTraffic): void {
  if (sum === undefined) return;
  sum.succeeded += more.succeeded;
  sum.failed += more.failed;
  sum.latencySumMs += more.latencySumMs;
}

/** Its own counts are totals of this replica's agents; `recent` fades, and holds those of all replicas. */
type Entry = RouteTraffic &
  Counts & { readonly recent: Counts; readonly sinceMs: number; heardAtMs: number };

/** The traffic of all services by rule and backend. */
export class RouteStatsStore {
  readonly #services = new Map<ServiceKey, RouteSums<Entry>>();

  /** @param isOwn the agents of this replica reported it */
  record({ namespace, service, routes = [] }: ServiceTraffic, isOwn: boolean, nowMs: number): void {
    if (routes.length === 0) return;
    const key = serviceKey(namespace, service);
    const sums = this.#services.get(key) ?? new RouteSums<Entry>();
    this.#services.set(key, sums);
    for (const route of routes) {
      const entry = sums.of(route, (empty) => ({
        ...empty,
        recent: { ...empty },
        sinceMs: nowMs,
        heardAtMs: nowMs,
      }));
      if (entry === undefined) continue;
      const kept = Math.exp((entry.heardAtMs - nowMs) / RECENT_MS);
      for (const name of ["succeeded", "failed", "latencySumMs"] as const)
        entry.recent[name] *= kept;
      entry.heardAtMs = nowMs;
      addCounts(entry.recent, route);
      if (isOwn) addCounts(entry, route);
    }
  }

  *totals(): Iterable<readonly [ServiceKey, RouteTraffic]> {
    for (const [key, { byName }] of this.#services)
      for (const entry of byName.values()) yield [key, entry];
  }

  statsOf(key: ServiceKey, nowMs: number): RouteTrafficStats[] {
    return Array.from(this.#services.get(key)?.byName.values() ?? [], (entry) => {
      const { rule, backend, recent, sinceMs, heardAtMs } = entry;
      const ended = recent.succeeded + recent.failed;
      // The first report covers the second before it.
      const seconds = (RECENT_MS / 1_000) * (1 - Math.exp((sinceMs - 1_000 - nowMs) / RECENT_MS));
      const perSecond = (ended * Math.exp((heardAtMs - nowMs) / RECENT_MS)) / seconds;
      const mean = (sum: number): number => (ended === 0 ? 0 : sum / ended);
      return {
        rule,
        backend,
        perSecond,
        failedShare: mean(recent.failed),
        meanMs: mean(recent.latencySumMs),
      };
    });
  }

  forgetSilent(nowMs: number): void {
    for (const [key, { byName }] of this.#services) {
      for (const [name, { heardAtMs }] of byName)
        if (nowMs - heardAtMs > FORGET_AFTER_MS) byName.delete(name);
      if (byName.size === 0) this.#services.delete(key);
    }
  }
}
