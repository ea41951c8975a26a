import { noOutcomes, type RequestResult } from "../model/request-outcome.ts";
import { recordLatency } from "./latency-histogram.ts";
import { OperationNames } from "./operation-names.ts";
import { RequestRows } from "./request-rows.ts";
import type { RequestCount } from "./traffic-report.ts";

/** Reports come once a second. */
const REPORTS_UNTIL_IDLE = 600;

/** Counts the requests to one service in one process, each once and at its end. */
export class RequestCounter {
  /** Since the start. */
  readonly totals = noOutcomes();
  /** Both are made on demand, because most services of a large mesh are never called. */
  #names: OperationNames | undefined;
  #rows: RequestRows | undefined;
  #reportCount = 0;

  /** @param endpoint that had the last attempt; `""` without one */
  add(operation: string, endpoint: string, result: RequestResult, latencyMs: number): void {
    this.#names ??= new OperationNames();
    this.#rows ??= new RequestRows();
    this.totals[result.outcome] += 1;
    const row = this.#rows.rowOf(this.#names.admit(operation, result), endpoint, result);
    row.count += 1;
    if (result.outcome === "success") recordLatency(row, latencyMs);
  }

  /** @returns what ended since the last call */
  take(): readonly RequestCount[] {
    const rows = this.#rows?.all ?? [];
    this.#rows = undefined;
    if (++this.#reportCount % REPORTS_UNTIL_IDLE === 0) this.#names?.forgetIdle();
    return rows;
  }
}
