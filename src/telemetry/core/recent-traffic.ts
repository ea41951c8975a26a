import { AttemptCounter, type AttemptCounts } from "./attempt-counter.ts";
import type { ConnectionCounts } from "./connection-counts.ts";
import { addLatencies, type Percentiles, percentilesOf } from "./latency-histogram.ts";
import { type ConnectionStats, RecentConnectionStats } from "./recent-connections.ts";
import { ReportSpread } from "./report-spread.ts";
import {
  addResult,
  mainCausesOf,
  type RequestStats,
  type RequestSum,
  type ResultCount,
  requestStatsOf,
  totalResultCount,
  withResults,
} from "./request-stats.ts";
import { type Gaps, SlidingWindow } from "./sliding-window.ts";
import { STATS_WINDOW } from "./stats-windows.ts";
import type { RequestCount } from "./traffic-report.ts";

/** The current traffic statistics of a service or an endpoint, as its clients measure them. */
export interface TrafficStats extends Percentiles {
  readonly perSecond: number;
  /** The share of failed attempts, from 0 to 1; 0 without traffic. */
  readonly failedShare: number;
  /** The share of responses with a 4xx status, which do not count as failures. */
  readonly refusedShare: number;
  /** The mean number of requests in flight. */
  readonly inFlight: number;
  /** The mean number of agents that have ejected the endpoint. */
  readonly ejectedBy: number;
  /** The retry rate. Always 0 for an endpoint, because retries are only counted per service. */
  readonly retriesPerSecond: number;
  /** The most frequent results of the attempts that failed and were retried, as shares of all attempts. */
  readonly retried: RequestStats["causes"];
}

/** The values that agents report once a second, beside the counts. */
interface Gauges {
  readonly inFlight: number;
  readonly ejectedBy: number;
  readonly retries?: number;
  readonly retried?: readonly ResultCount[] | undefined;
}

class AttemptSlice extends AttemptCounter {
  inFlight = 0;
  ejectedBy = 0;
  retries = 0;
  retried: ResultCount[] | undefined;

  addWithGauges(
    counts: AttemptCounts,
    { inFlight, ejectedBy, retries = 0, retried }: Gauges,
  ): void {
    this.add(counts);
    this.inFlight += inFlight;
    this.ejectedBy += ejectedBy;
    this.retries += retries;
    this.retried = withResults(this.retried, retried);
  }
}

/** Measures the size of a report. The gauges count too, because an instance that hangs or is ejected ends no attempts. */
function activityOf({ succeeded, failed, cancelled }: AttemptCounts, gauges: Gauges): number {
  return succeeded + failed + cancelled + gauges.inFlight + gauges.ejectedBy;
}

const ATTEMPTS = { ...STATS_WINDOW, newSlice: (): AttemptSlice => new AttemptSlice() };
const REQUESTS = {
  ...STATS_WINDOW,
  newSlice: (): RequestSum => ({ results: [], latency: [], latencySumMs: 0 }),
};

export interface CurrentTrafficFigures {
  readonly traffic: TrafficStats;
  /** `undefined` until the first request has ended. */
  readonly requests: RequestStats | undefined;
  readonly connections: ConnectionStats | undefined;
}

export class RecentTrafficStats {
  readonly #sinceMs: number;
  readonly #gaps: Gaps;
  readonly #attempts = new SlidingWindow(ATTEMPTS);
  #firstAttemptAtMs: number | undefined;
  #requests: SlidingWindow<RequestSum> | undefined;
  #connections: RecentConnectionStats | undefined;
  #spread: ReportSpread | undefined;

  /** @param sinceMs when the counting began for the service */
  constructor(sinceMs: number, gaps: Gaps) {
    this.#gaps = gaps;
    this.#sinceMs = sinceMs;
  }

  /** @param seconds the time that the counts cover */
  addAttempts(counts: AttemptCounts, gauges: Gauges, nowMs: number, seconds: number): void {
    // The first report covers the preceding second.
    this.#firstAttemptAtMs ??= nowMs - 1_000;
    this.#attempts.current(nowMs).addWithGauges(counts, gauges);
    this.#noteSpread(activityOf(counts, gauges), seconds, nowMs);
  }

  addRequests(row: RequestCount, nowMs: number, seconds: number): void {
    this.#requests ??= new SlidingWindow(REQUESTS);
    const sum = this.#requests.current(nowMs);
    addResult(sum.results, row);
    addLatencies(sum, row);
    this.#noteSpread(row.count, seconds, nowMs);
  }

  addConnections(counts: ConnectionCounts, nowMs: number): void {
    this.#connections ??= new RecentConnectionStats(nowMs);
    this.#connections.add(counts, nowMs);
  }

  figures(nowMs: number): CurrentTrafficFigures {
    return {
      traffic: this.#attemptStats(nowMs),
      requests: this.#requests && this.requestStats(nowMs),
      connections: this.#connections?.stats(nowMs, this.#gaps),
    };
  }

  requestStats(nowMs: number): RequestStats {
    const seconds = this.#requests?.seconds(nowMs, this.#sinceMs, this.#gaps) ?? 1;
    return requestStatsOf(this.#requests?.slices(nowMs) ?? [], seconds * this.#excess(nowMs));
  }

  #noteSpread(amount: number, seconds: number, nowMs: number): void {
    if (seconds === 1) return;
    this.#spread ??= new ReportSpread();
    this.#spread.add(amount, seconds, nowMs);
  }

  #excess(nowMs: number): number {
    if (this.#spread === undefined) return 1;
    let added = 0;
    for (const slice of this.#attempts.slices(nowMs)) added += activityOf(slice, slice);
    for (const { results } of this.#requests?.slices(nowMs) ?? [])
      added += totalResultCount(results);
    return this.#spread.excess(added, this.#attempts.startMs(nowMs), nowMs);
  }

  #attemptStats(nowMs: number): TrafficStats {
    const sinceMs = this.#firstAttemptAtMs ?? nowMs;
    const seconds = this.#attempts.seconds(nowMs, sinceMs, this.#gaps) * this.#excess(nowMs);
    const sum = new AttemptSlice();
    for (const slice of this.#attempts.slices(nowMs)) sum.addWithGauges(slice, slice);
    return {
      perSecond: sum.ended / seconds,
      failedShare: sum.ended === 0 ? 0 : sum.failed / sum.ended,
      refusedShare: sum.ended === 0 ? 0 : sum.clientErrors / sum.ended,
      ...percentilesOf(sum),
      inFlight: sum.inFlight / seconds,
      ejectedBy: sum.ejectedBy / seconds,
      retriesPerSecond: sum.retries / seconds,
      retried: mainCausesOf(sum.retried ?? [], sum.ended),
    };
  }
}
