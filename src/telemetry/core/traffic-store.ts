import { type ServiceKey, serviceKey } from "../../shared/core/names.ts";
import type { RowDropsOf } from "./bounded-table.ts";
import { CallerStatsStore } from "./caller-stats-store.ts";
import { isOutdated } from "./late-reports.ts";
import { type MetricsExportScope, ServiceTrafficStats } from "./service-traffic-stats.ts";
import type { OutboundTraffic, Period, ServiceTraffic } from "./traffic-report.ts";
import { UnknownServiceTracker } from "./unknown-services.ts";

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
  /** The services with reports of several seconds that are not completely recorded. */
  readonly #withUpcoming = new Set<ServiceTrafficStats>();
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
    stats.record(traffic, exported, nowMs);
    if (traffic.seconds > 1) this.#withUpcoming.add(stats);
    if (!isOutdated(traffic)) for (const observe of this.observers) observe(traffic, nowMs);
  }

  /** Notes that nothing is known about the traffic of a period. */
  addGap(period: Period, nowMs: number): void {
    for (const stats of this.#services.values()) stats.addGap(period, nowMs);
  }

  secondPassed(nowMs: number): void {
    for (const stats of this.#withUpcoming)
      if (!stats.secondPassed(nowMs)) this.#withUpcoming.delete(stats);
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
