import { noOutcomes, type OutcomeCounts } from "../model/request-outcome.ts";
import { AttemptCounter } from "./attempt-counter.ts";
import { addLatencies, type LatencySum } from "./latency-histogram.ts";
import { addResult, type ResultCount } from "./request-stats.ts";
import type { RequestCount } from "./traffic-report.ts";

/** The metrics of one service: what the agents of this replica have reported since the replica started. */
export class TrafficTotals {
  readonly attempts = new AttemptCounter();
  readonly outcomes: OutcomeCounts = noOutcomes();
  readonly successes: LatencySum = { latency: [], latencySumMs: 0 };
  readonly refusals: ResultCount[] = [];
  readonly operations = new Map<string, { readonly outcomes: OutcomeCounts; successMs: number }>();

  /** @param operation the row's operation after the limit on names was applied */
  addRequests(operation: string, row: RequestCount): void {
    this.outcomes[row.outcome] += row.count;
    addLatencies(this.successes, row);
    if (row.outcome === "refused") addResult(this.refusals, row);
    if (operation === "") return;
    const own = this.operations.get(operation) ?? { outcomes: noOutcomes(), successMs: 0 };
    this.operations.set(operation, own);
    own.outcomes[row.outcome] += row.count;
    own.successMs += row.latencySumMs;
  }
}
