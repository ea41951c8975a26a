import { AttemptCounter } from "./attempt-counter.ts";
import { BoundedTable, type OnRowDropped } from "./bounded-table.ts";
import { type ConnectionCounts, sumOfConnections } from "./connection-counts.ts";
import { OperationNameLimiter } from "./operation-names.ts";
import { type CurrentTrafficFigures, RecentTrafficStats } from "./recent-traffic.ts";
import { secondOfReport, type TimedCounts } from "./report-parts.ts";
import { attemptsFromRequests, RequestRows } from "./request-rows.ts";
import {
  type RequestStats,
  type ResultCount,
  totalResultCount,
  unansweredShare,
  withResults,
} from "./request-stats.ts";
import { RouteStatsStore } from "./route-stats-store.ts";
import { STATS_WINDOW } from "./stats-windows.ts";
import {
  ALL_INSTANCES,
  MAX_TRACKED_CALLERS,
  MAX_TRACKED_ENDPOINTS,
  type OutboundTraffic,
  type Period,
  type RequestCount,
} from "./traffic-report.ts";
import { TrafficSeries } from "./traffic-series.ts";
import { TrafficTotals } from "./traffic-totals.ts";

/** An operation is forgotten after one to two of these periods without a request. */
const IDLE_OPERATION_MS = 600_000;

/** A caller or an instance is dropped from the current statistics after this long without traffic. */
const SILENT_MS = 60_000;

/** The time span that a service's first report is assumed to cover. */
const REPORT_MS = 1_000;

/** Which metrics a report adds to. Each replica exports only the traffic that its own agents reported. */
export type MetricsExportScope = "all" | "without-attempts" | "none";

export interface OperationStats {
  readonly name: string;
  readonly requests: RequestStats;
}

interface Caller {
  readonly recent: RecentTrafficStats;
  isEncrypted: boolean;
}

/** A report of several seconds, of which some are not recorded yet. */
interface UpcomingReport {
  readonly counts: TimedCounts;
  readonly caller: RecentTrafficStats | undefined;
  readonly exported: MetricsExportScope;
  readonly seconds: number;
  second: number;
}

/** The traffic to one service as its callers see it. It takes about 10 kB, plus 2 kB for each instance, caller and operation. */
export class ServiceTrafficStats {
  readonly totals = new TrafficTotals();
  readonly routes: RouteStatsStore;
  /** The requests of the last two minutes by second. */
  readonly fine = new TrafficSeries(1_000, 120);
  /** The requests of the last hour in steps of ten seconds. */
  readonly coarse = new TrafficSeries(10_000, 361);
  heardAtMs: number;
  readonly #sinceMs: number;
  readonly #all: RecentTrafficStats;
  readonly #endpoints: BoundedTable<RecentTrafficStats>;
  readonly #callers: BoundedTable<Caller>;
  readonly #names = new OperationNameLimiter();
  readonly #operations = new Map<string, RecentTrafficStats>();
  #upcoming: UpcomingReport[] = [];
  #namesFreedAtMs: number;
  #ejectedAtMs = Number.NEGATIVE_INFINITY;
  /** When a replica last sent one row for all instances. The rows of the other replicas then lack its share. */
  #summedAtMs = Number.NEGATIVE_INFINITY;

  readonly #newPart = (): RecentTrafficStats => new RecentTrafficStats(this.#sinceMs, this.fine);
  readonly #newCaller = (): Caller => ({ recent: this.#newPart(), isEncrypted: false });

  constructor(nowMs: number, onDropped?: OnRowDropped) {
    this.routes = new RouteStatsStore(onDropped, this.fine);
    this.#endpoints = new BoundedTable(MAX_TRACKED_ENDPOINTS, "reject", onDropped);
    this.#callers = new BoundedTable(MAX_TRACKED_CALLERS, "reject", onDropped);
    this.heardAtMs = nowMs;
    this.#namesFreedAtMs = nowMs;
    this.#sinceMs = nowMs - REPORT_MS;
    this.#all = this.#newPart();
  }

  record(traffic: OutboundTraffic, exported: MetricsExportScope, nowMs: number): void {
    this.heardAtMs = nowMs;
    if (traffic.late !== undefined) {
      this.addGap(traffic.late, nowMs, Math.max(1, totalResultCount(traffic.requests)));
      if (exported !== "none") this.#countLate(traffic, exported, nowMs);
      return;
    }
    const caller = this.#callers.use(traffic.source, this.#newCaller, nowMs);
    if (caller !== undefined) caller.isEncrypted = traffic.isEncrypted;
    const attempts = this.#addAttempts(traffic, caller?.recent, nowMs);
    if (traffic.endpoints.some(({ ejectedBy }) => ejectedBy > 0)) this.#ejectedAtMs = nowMs;
    if (exported === "all") this.totals.attempts.add(attempts);
    const rows = this.#addRequests(traffic, caller?.recent, exported, nowMs);
    this.routes.record(traffic.routes, exported === "all", nowMs);
    const endpoints = traffic.endpoints.filter(({ connections }) => connections !== undefined);
    const counts = { requests: attemptsFromRequests(rows), endpoints };
    const { seconds } = traffic;
    if (seconds === 1) this.#addSecond(counts, caller?.recent, exported, nowMs);
    else this.#upcoming.push({ counts, caller: caller?.recent, exported, seconds, second: 0 });
  }

  /**
   * Records the next part of each report that covers several seconds, so that steady traffic has steady charts.
   * @returns whether parts remain
   */
  secondPassed(nowMs: number): boolean {
    for (const report of this.#upcoming) {
      const part = secondOfReport(report.counts, report.seconds, report.second++);
      this.#addSecond(part, report.caller, report.exported, nowMs);
    }
    this.#upcoming = this.#upcoming.filter(({ second, seconds }) => second < seconds);
    return this.#upcoming.length > 0;
  }

  /** Notes that the statistics of a period lack `count` requests. */
  addGap(period: Period, nowMs: number, count: number = Number.POSITIVE_INFINITY): void {
    // The traffic of a second would have been recorded after its end.
    const recorded = { ...period, endedAgoMs: period.endedAgoMs - REPORT_MS };
    for (const series of [this.fine, this.coarse]) series.addMissing(count, recorded, nowMs);
  }

  /** Whether the service had traffic during the last minute. */
  isCalled(nowMs: number): boolean {
    return nowMs - this.heardAtMs <= SILENT_MS;
  }

  /** Whether a caller has recently reported an ejected instance. Unlike `endpoints`, this reads no instance's statistics. */
  hasEjected(nowMs: number): boolean {
    return nowMs - this.#ejectedAtMs < STATS_WINDOW.sliceMs;
  }

  figures(nowMs: number): CurrentTrafficFigures {
    const figures = this.#all.figures(nowMs);
    return { ...figures, requests: figures.requests ?? this.#all.requestStats(nowMs) };
  }

  endpointIds(): string[] {
    return this.#endpoints.entries().map(([id]) => id);
  }

  /** Returns the statistics of those `ids` that have any. A request is attributed to the instance of its last attempt. */
  endpoints(
    nowMs: number,
    ids: readonly string[] = this.endpointIds(),
  ): (CurrentTrafficFigures & { readonly id: string })[] {
    if (nowMs - this.#summedAtMs < STATS_WINDOW.sliceMs * (1 + STATS_WINDOW.pastSlices)) return [];
    return ids.flatMap((id) => {
      const recent = this.#endpoints.get(id);
      return recent ? { id, ...recent.figures(nowMs) } : [];
    });
  }

  callers(
    nowMs: number,
  ): (CurrentTrafficFigures & Pick<OutboundTraffic, "source" | "isEncrypted">)[] {
    return this.#callers.entries().map(([source, { recent, isEncrypted }]) => ({
      source,
      isEncrypted,
      ...recent.figures(nowMs),
    }));
  }

  /** Returns the active operations: failing ones first, then those with client errors, then the busiest. */
  operations(nowMs: number): OperationStats[] {
    return Array.from(this.#operations, ([name, recent]) => ({
      name,
      requests: recent.requestStats(nowMs),
    }))
      .filter(({ requests }) => requests.perSecond > 0)
      .sort(
        ({ requests: a }, { requests: b }) =>
          unansweredShare(b) - unansweredShare(a) ||
          b.clientErrorShare - a.clientErrorShare ||
          b.perSecond - a.perSecond,
      );
  }

  forgetSilent(nowMs: number): void {
    this.#callers.expire(nowMs - SILENT_MS);
    this.#endpoints.expire(nowMs - SILENT_MS);
    this.routes.forgetSilent(nowMs);
    if (nowMs - this.#namesFreedAtMs < IDLE_OPERATION_MS) return;
    this.#namesFreedAtMs = nowMs;
    for (const name of this.#names.forgetIdle()) {
      this.#operations.delete(name);
      this.totals.operations.delete(name);
    }
  }

  /** Adds a late report to the metrics, whose counters have no time. */
  #countLate(traffic: OutboundTraffic, exported: MetricsExportScope, nowMs: number): void {
    const { totals } = this;
    for (const endpoint of traffic.endpoints) {
      if (exported === "all") totals.attempts.add(endpoint);
      if (endpoint.connections) totals.addConnections(endpoint.connections, nowMs, true);
    }
    if (exported === "all") totals.attempts.failed += traffic.unavailable;
    for (const row of traffic.requests)
      totals.addRequests(this.#names.admit(row.operation, row, row.count), row);
    this.routes.record(traffic.routes, exported === "all", nowMs, true);
  }

  /** @returns the sum over all instances */
  #addAttempts(
    traffic: OutboundTraffic,
    caller: RecentTrafficStats | undefined,
    nowMs: number,
  ): AttemptCounter {
    const sum = new AttemptCounter();
    let inFlight = 0;
    let retried: ResultCount[] | undefined;
    for (const endpoint of traffic.endpoints) {
      sum.add(endpoint);
      inFlight += endpoint.inFlight;
      retried = withResults(retried, endpoint.retried);
      if (endpoint.id === ALL_INSTANCES) this.#summedAtMs = nowMs;
      else
        this.#endpoints
          .use(endpoint.id, this.#newPart, nowMs)
          ?.addAttempts(endpoint, endpoint, nowMs, traffic.seconds);
    }
    // Requests that found no endpoint count as failures, because their clients saw an error.
    sum.failed += traffic.unavailable;
    const gauges = { inFlight, ejectedBy: 0, retries: traffic.retries, retried };
    this.#all.addAttempts(sum, gauges, nowMs, traffic.seconds);
    caller?.addAttempts(sum, gauges, nowMs, traffic.seconds);
    return sum;
  }

  #addSecond(
    { requests, endpoints }: TimedCounts,
    caller: RecentTrafficStats | undefined,
    exported: MetricsExportScope,
    nowMs: number,
  ): void {
    this.fine.add(requests, nowMs);
    this.coarse.add(requests, nowMs);
    let sum: ConnectionCounts | undefined;
    for (const { id, connections } of endpoints) {
      if (connections === undefined) continue;
      sum = sumOfConnections(sum, connections);
      this.#endpoints.get(id)?.addConnections(connections, nowMs);
    }
    if (sum === undefined) return;
    this.#all.addConnections(sum, nowMs);
    caller?.addConnections(sum, nowMs);
    if (exported !== "none") this.totals.addConnections(sum, nowMs, false);
  }

  /** @returns the sums over all instances */
  #addRequests(
    { requests, seconds }: OutboundTraffic,
    caller: RecentTrafficStats | undefined,
    exported: MetricsExportScope,
    nowMs: number,
  ): readonly RequestCount[] {
    const sums = new RequestRows();
    for (const row of requests) {
      sums.add(row, ALL_INSTANCES);
      if (row.endpoint !== ALL_INSTANCES)
        this.#endpoints.use(row.endpoint, this.#newPart, nowMs)?.addRequests(row, nowMs, seconds);
    }
    for (const row of sums.all) {
      const operation = this.#names.admit(row.operation, row, row.count);
      this.#all.addRequests(row, nowMs, seconds);
      caller?.addRequests(row, nowMs, seconds);
      if (exported !== "none") this.totals.addRequests(operation, row);
      if (operation !== "")
        this.#operations
          .getOrInsertComputed(operation, this.#newPart)
          .addRequests(row, nowMs, seconds);
    }
    return sums.all;
  }
}
