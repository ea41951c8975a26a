import { type ServiceKey, serviceKey } from "../../shared/core/names.ts";
import type { RowDropsOf } from "./bounded-table.ts";
import { CallerStatsStore } from "./caller-stats-store.ts";
import { isOutdated } from "./late-reports.ts";
import { secondOfReport, sumOfInstances } from "./report-parts.ts";
import { type MetricsExportScope, ServiceTrafficStats } from "./service-traffic-stats.ts";
import type { OutboundTraffic, Period, ServiceTraffic } from "./traffic-report.ts";
import { UnknownServiceTracker } from "./unknown-services.ts";

/** A report of several seconds that is not completely recorded. A part is made when it is due, so that it dies young. */
interface UpcomingReport {
  readonly traffic: OutboundTraffic;
  readonly stats: ServiceTrafficStats;
  readonly exported: MetricsExportScope;
  second: number;
}

/** A service's statistics expire after this long without traffic. Its metrics remain. */
const HISTORY_MS = 3_610_000;

/** The longest time for which an idle service is retained after it has left the registry. */
const MAX_RETENTION_MS = 600_000;

export class TrafficStore {
  /** The callers that inbound listeners have seen. Callers are kept much longer than the traffic statistics. */
  readonly callers: CallerStatsStore;
  readonly unknown = new UnknownServiceTracker();
  /** Each observer receives the traffic that callers saw. In a large fleet, a report covers several seconds. */
  readonly observers = new Set<(traffic: OutboundTraffic, nowMs: number) => void>();
  readonly #services = new Map<ServiceKey, ServiceTrafficStats>();
  #upcoming: UpcomingReport[] = [];
  readonly #dropsOf: RowDropsOf | undefined;

  constructor(dropsOf?: RowDropsOf) {
    this.#dropsOf = dropsOf;
    this.callers = new CallerStatsStore(dropsOf);
  }

  /** @param nowMs must not decrease between calls */
  record(traffic: ServiceTraffic, exported: MetricsExportScope, nowMs: number): void {
    if (traffic.isServed) {
      this.callers.record(traffic, nowMs);
      return;
    }
    const key = serviceKey(traffic.namespace, traffic.service);
    const stats = this.#services.getOrInsertComputed(
      key,
      () => new ServiceTrafficStats(nowMs, this.#dropsOf?.(key)),
    );
    stats.recordInstances(traffic, nowMs);
    if (traffic.seconds === 1 || traffic.late !== undefined) stats.record(traffic, exported, nowMs);
    else this.#upcoming.push({ traffic: sumOfInstances(traffic), stats, exported, second: 0 });
    if (!isOutdated(traffic)) for (const observe of this.observers) observe(traffic, nowMs);
  }

  /** Notes that nothing is known about the traffic of a period. */
  addGap(period: Period, nowMs: number): void {
    for (const stats of this.#services.values()) stats.addGap(period, nowMs);
  }

  /** Records the next part of each report that covers several seconds, so that steady traffic has steady rates and charts. */
  secondPassed(nowMs: number): void {
    for (const one of this.#upcoming)
      one.stats.record(secondOfReport(one.traffic, one.second++), one.exported, nowMs);
    this.#upcoming = this.#upcoming.filter(({ traffic, second }) => second < traffic.seconds);
  }

  /** Returns `undefined` for a service without traffic during the last hour. */
  of(key: ServiceKey, nowMs: number): ServiceTrafficStats | undefined {
    const stats = this.#services.get(key);
    return stats !== undefined && nowMs - stats.heardAtMs <= HISTORY_MS ? stats : undefined;
  }

  /** Returns every service that has metrics. */
  services(): [ServiceKey, ServiceTrafficStats][] {
    return [...this.#services];
  }

  /**
   * Removes idle entries. Call this about once a minute.
   * @param retentionMs how long an idle service is retained after it has left the registry
   */
  forgetSilent(nowMs: number, exists: (key: ServiceKey) => boolean, retentionMs: number): void {
    this.callers.forgetSilent(nowMs, exists);
    this.unknown.forgetSilent(nowMs);
    for (const [key, stats] of this.#services) {
      const isSilent = nowMs - stats.heardAtMs > Math.min(retentionMs, MAX_RETENTION_MS);
      if (isSilent && !exists(key)) this.#services.delete(key);
      else stats.forgetSilent(nowMs);
    }
  }
}
