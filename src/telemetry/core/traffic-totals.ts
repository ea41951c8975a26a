import { emptyOutcomeCounts, type OutcomeCounts } from "../../shared/core/request-outcome.ts";
import { AttemptCounter } from "./attempt-counter.ts";
import { type ConnectionCounts, sumOfConnections } from "./connection-counts.ts";
import {
  addLatencies,
  addToCoarseBuckets,
  COARSE_BOUNDS_MS,
  type LatencySum,
} from "./latency-histogram.ts";
import { ReportedGauge } from "./reported-gauge.ts";
import { addResult, type ResultCount } from "./request-stats.ts";
import type { RequestCount } from "./traffic-report.ts";

interface OperationTotals {
  readonly outcomes: OutcomeCounts;
  /** The successful requests by coarse latency bucket. */
  readonly successCounts: number[];
  successMs: number;
}

/** The metrics of one service: what the agents of this replica have reported since the replica started. */
export class TrafficTotals {
  readonly attempts = new AttemptCounter();
  readonly outcomes: OutcomeCounts = emptyOutcomeCounts();
  readonly successes: LatencySum = { latency: [], latencySumMs: 0 };
  readonly refusals: ResultCount[] = [];
  readonly operations = new Map<string, OperationTotals>();
  #connections: ConnectionCounts | undefined;
  #open: ReportedGauge | undefined;

  /** @param isLate whether the number of open connections is out of date */
  addConnections(counts: ConnectionCounts, nowMs: number, isLate: boolean): void {
    this.#connections = sumOfConnections(this.#connections, counts);
    if (isLate) return;
    this.#open ??= new ReportedGauge(nowMs);
    this.#open.add(counts.open, nowMs);
  }

  /** Returns `undefined` for a service that has never had a connection. */
  connections(nowMs: number): ConnectionCounts | undefined {
    return this.#connections && { ...this.#connections, open: this.#open?.value(nowMs) ?? 0 };
  }

  /** @param operation the row's operation after the limit on names was applied */
  addRequests(operation: string, row: RequestCount): void {
    this.outcomes[row.outcome] += row.count;
    addLatencies(this.successes, row);
    if (row.outcome === "refused") addResult(this.refusals, row);
    if (operation === "") return;
    const own = this.operations.getOrInsertComputed(operation, () => ({
      outcomes: emptyOutcomeCounts(),
      successCounts: new Array<number>(COARSE_BOUNDS_MS.length + 1).fill(0),
      successMs: 0,
    }));
    own.outcomes[row.outcome] += row.count;
    addToCoarseBuckets(own.successCounts, row.latency);
    own.successMs += row.latencySumMs;
  }
}
