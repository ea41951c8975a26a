import {
  emptyOutcomeCounts,
  type RequestResult,
  wasHandledByService,
} from "../../shared/core/request-outcome.ts";
import {
  addLatencies,
  type LatencySum,
  type Percentiles,
  percentilesOf,
} from "./latency-histogram.ts";

/** The limit on distinct results, as agents send the cause texts. Further results are counted without a cause. */
const MAX_RESULTS = 30;

const MAX_CAUSES_SHOWN = 5;

export interface ResultCount extends RequestResult {
  count: number;
}

/** Request statistics of the last 10 to 20 seconds, as callers saw them. The six shares sum to 1, or are 0 if idle. */
export interface RequestStats extends Percentiles {
  readonly perSecond: number;
  readonly successShare: number;
  readonly clientErrorShare: number;
  readonly serverErrorShare: number;
  readonly refusedShare: number;
  readonly abandonedShare: number;
  readonly noResponseShare: number;
  /** The most frequent results other than success, client errors last. */
  readonly causes: readonly (RequestResult & { readonly share: number })[];
}

/** Requests by result, with the latencies of the successes. */
export interface RequestSum extends LatencySum {
  readonly results: ResultCount[];
}

/** @param sums cover the requests that ended within the last `seconds` */
export function requestStatsOf(sums: readonly RequestSum[], seconds: number): RequestStats {
  const results = mergedResults(sums.flatMap((sum) => sum.results));
  const times: LatencySum = { latency: [], latencySumMs: 0 };
  for (const sum of sums) addLatencies(times, sum);
  const all = totalResultCount(results);
  const shares = emptyOutcomeCounts();
  for (const { outcome, count } of results) shares[outcome] += count / all;
  return {
    perSecond: all / seconds,
    successShare: shares.success,
    clientErrorShare: shares.client_error,
    serverErrorShare: shares.server_error,
    refusedShare: shares.refused,
    abandonedShare: shares.abandoned,
    noResponseShare: shares.no_response,
    ...percentilesOf(times),
    causes: mainCausesOf(results, all),
  };
}

/** @param total the count to which the shares refer */
export function mainCausesOf(
  results: readonly ResultCount[],
  total: number,
): RequestStats["causes"] {
  return results
    .filter(({ outcome }) => outcome !== "success")
    .sort(worstFirst)
    .slice(0, MAX_CAUSES_SHOWN)
    .map(({ outcome, cause, count }) => ({
      outcome,
      cause,
      share: count / Math.max(count, total),
    }));
}

/** The share of requests that got neither a success nor a client error. */
export function unansweredShare(
  stats: Pick<RequestStats, keyof RequestStats & `${string}Share`>,
): number {
  const { serverErrorShare, refusedShare, abandonedShare, noResponseShare } = stats;
  return Math.min(1, serverErrorShare + refusedShare + abandonedShare + noResponseShare);
}

export function totalResultCount(results: readonly ResultCount[]): number {
  return results.reduce((sum, { count }) => sum + count, 0);
}

export function addResult(results: ResultCount[], { outcome, cause, count }: ResultCount): void {
  const known = results.find((one) => one.outcome === outcome && one.cause === cause);
  if (known !== undefined) known.count += count;
  else if (results.length < MAX_RESULTS || cause === "") results.push({ outcome, cause, count });
  else addResult(results, { outcome, cause: "", count });
}

/** Adds to a list that is created on demand, because most lists would stay empty. */
export function withResults(
  sum: ResultCount[] | undefined,
  more: readonly ResultCount[] | undefined,
): ResultCount[] | undefined {
  if (more === undefined) return sum;
  const results = sum ?? [];
  for (const result of more) addResult(results, result);
  return results;
}

function mergedResults(results: readonly ResultCount[]): ResultCount[] {
  const sums: ResultCount[] = [];
  for (const result of results) addResult(sums, result);
  return sums;
}

function worstFirst(a: ResultCount, b: ResultCount): number {
  return (
    Number(wasHandledByService(a.outcome)) - Number(wasHandledByService(b.outcome)) ||
    b.count - a.count
  );
}
