import { OTHER } from "../model/operation.ts";
import {
  isAnswered,
  NO_INSTANCE,
  RESULT_OF_ATTEMPT,
  type RequestResult,
} from "../model/request-outcome.ts";
import { bucketsOf, halfBucketsOf } from "./latency-histogram.ts";
import type { RequestCount, ServiceTraffic, TrafficCounts } from "./traffic-report.ts";

/** Of one service in one report, so that it fits a message. Further requests lose their endpoint, and then all detail. */
const MAX_ROWS_BY_ENDPOINT = 1_500;
const MAX_ROWS = 2_000;

/** Successes, with their times. */
export interface Latencies {
  /** Counts by half bucket, without empty ones at the end. */
  readonly latency: number[];
  latencySumMs: number;
}

interface Row extends RequestResult, Latencies {
  readonly operation: string;
  readonly endpoint: string;
  count: number;
}

/** Sums of the requests to one service, by operation, endpoint and result. */
export class RequestRows {
  readonly all: Row[] = [];
  readonly #byOperation = new Map<string, Map<string, Row[]>>();

  rowOf(operation: string, endpoint: string, result: RequestResult): Row {
    const { outcome, cause } = result;
    const rows = this.#byOperation.get(operation)?.get(endpoint) ?? [];
    for (const row of rows) if (row.outcome === outcome && row.cause === cause) return row;
    if (this.all.length >= MAX_ROWS_BY_ENDPOINT && endpoint !== "")
      return this.rowOf(operation, "", result);
    if (this.all.length >= MAX_ROWS && (operation !== OTHER || cause !== ""))
      return this.rowOf(OTHER, "", { outcome, cause: "" });
    const row = { operation, endpoint, outcome, cause, count: 0, latency: [], latencySumMs: 0 };
    const byEndpoint = this.#byOperation.get(operation) ?? new Map<string, Row[]>();
    this.#byOperation.set(operation, byEndpoint.set(endpoint, [...rows, row]));
    this.all.push(row);
    return row;
  }

  add(counted: RequestCount): void {
    const row = this.rowOf(counted.operation, counted.endpoint, counted);
    row.count += counted.count;
    addLatencies(row, counted);
  }
}

export function addLatencies(
  sum: Latencies,
  more: Pick<RequestCount, "latency" | "latencySumMs">,
): void {
  sum.latencySumMs += more.latencySumMs;
  for (let i = 0; i < more.latency.length; i++)
    sum.latency[i] = (sum.latency[i] ?? 0) + (more.latency[i] ?? 0);
}

/** The requests of a report. Of an earlier release, which counts only attempts, those stand in for them. */
export function requestsOf(traffic: ServiceTraffic): readonly RequestCount[] {
  if (traffic.requests !== undefined) return traffic.requests;
  const none = { operation: "", endpoint: "", latency: [], latencySumMs: 0 };
  const rows = traffic.endpoints.flatMap((counts): RequestCount[] => {
    const { succeeded, refused = 0, failed, cancelled, latencySumMs } = counts;
    const at = { ...none, endpoint: counts.id };
    const share = (succeeded - refused) / Math.max(1, succeeded + failed);
    const latency = scaled(halfBucketsOf(counts.latency, counts.latencyLower), share);
    const times = { latency, latencySumMs: latencySumMs * share };
    return [
      { ...at, ...RESULT_OF_ATTEMPT.success, count: succeeded - refused, ...times },
      { ...at, ...RESULT_OF_ATTEMPT.client_error, count: refused },
      { ...at, ...RESULT_OF_ATTEMPT.failure, count: failed },
      { ...at, ...RESULT_OF_ATTEMPT.cancelled, count: cancelled },
    ];
  });
  rows.push({ ...none, ...NO_INSTANCE, count: traffic.unavailable });
  return rows.filter(({ count }) => count > 0);
}

export function findsNoInstance(traffic: ServiceTraffic): boolean {
  return requestsOf(traffic).some(({ cause }) => cause === NO_INSTANCE.cause);
}

/** Requests in the form of attempts, with the latencies of the successes. */
export function countsOfRequests(rows: readonly RequestCount[]): TrafficCounts {
  const counts = { succeeded: 0, failed: 0, cancelled: 0 };
  const times: Latencies = { latency: [], latencySumMs: 0 };
  for (const row of rows) {
    if (isAnswered(row.outcome)) counts.succeeded += row.count;
    else counts[row.outcome === "abandoned" ? "cancelled" : "failed"] += row.count;
    addLatencies(times, row);
  }
  return { ...counts, ...bucketsOf(times.latency), latencySumMs: times.latencySumMs };
}

/** Whole counts whose running sum follows that of `counts` times `share`. */
export function scaled(counts: ArrayLike<number>, share: number): number[] {
  let sum = 0;
  return Array.from(counts, (count) => {
    const before = Math.round(sum * share);
    sum += count;
    return Math.round(sum * share) - before;
  });
}
