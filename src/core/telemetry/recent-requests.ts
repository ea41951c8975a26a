import { isAnswered, noOutcomes, type RequestResult } from "../model/request-outcome.ts";
import { bucketsOf, quantileOf } from "./latency-histogram.ts";
import { addLatencies, type Latencies } from "./request-rows.ts";
import { SlidingWindow } from "./sliding-window.ts";
import type { RequestCount } from "./traffic-report.ts";

const SLICE_MS = 10_000;

/** Whole slices before the present one: for figures, and for the counts of the last two minutes. */
const SLICES_OF_STATS = 1;
const SLICES_KEPT = 12;

/** Agents choose the causes. Further ones count without theirs. */
const MAX_RESULTS = 30;

const MAX_CAUSES_SHOWN = 5;

export interface ResultCount extends RequestResult {
  count: number;
}

/** What callers saw during the last 10 to 20 seconds. The six shares add up to 1, or are 0 without requests. */
export interface RequestStats {
  readonly perSecond: number;
  readonly successShare: number;
  readonly clientErrorShare: number;
  readonly serverErrorShare: number;
  readonly refusedShare: number;
  readonly abandonedShare: number;
  readonly noResponseShare: number;
  /** Of the successes, within 10 %; `undefined` without any. */
  readonly p50Ms: number | undefined;
  readonly p95Ms: number | undefined;
  readonly p99Ms: number | undefined;
  /** The most frequent results other than success, client errors last. */
  readonly causes: readonly (RequestResult & { readonly share: number })[];
}

interface Slice extends Latencies {
  readonly results: ResultCount[];
}

/** The requests of the last two minutes, in slices of ten seconds. A slice without requests takes no memory. */
export class RecentRequests {
  heardAtMs = 0;
  readonly #seconds = new SlidingWindow<Slice>({
    sliceMs: SLICE_MS,
    pastSlices: SLICES_OF_STATS,
    newSlice,
  });
  readonly #minutes: SlidingWindow<Slice> | undefined;

  /** @param keepsMinutes `false` where only `stats` is read */
  constructor(keepsMinutes = true) {
    if (keepsMinutes)
      this.#minutes = new SlidingWindow({ sliceMs: SLICE_MS, pastSlices: SLICES_KEPT, newSlice });
  }

  add(row: RequestCount, nowMs: number): void {
    const slice = this.#seconds.current(nowMs);
    this.heardAtMs = nowMs;
    addResult(slice.results, row);
    addLatencies(slice, row);
    if (this.#minutes) addResult(this.#minutes.current(nowMs).results, row);
  }

  /** @param sinceMs when counting began */
  stats(nowMs: number, sinceMs: number): RequestStats {
    const slices = this.#seconds.slices(nowMs);
    const results = resultsOf(slices);
    const times: Latencies = { latency: [], latencySumMs: 0 };
    for (const slice of slices) addLatencies(times, slice);
    const { latency, latencyLower } = bucketsOf(times.latency);
    const all = countOf(results);
    const shares = noOutcomes();
    for (const { outcome, count } of results) shares[outcome] += count / all;
    const fromMs = Math.max(sinceMs, this.#seconds.startMs(nowMs));
    const causes = results.filter(({ outcome }) => outcome !== "success").sort(worstFirst);
    return {
      perSecond: all / Math.max(1, (nowMs - fromMs) / 1_000),
      successShare: shares.success,
      clientErrorShare: shares.client_error,
      serverErrorShare: shares.server_error,
      refusedShare: shares.refused,
      abandonedShare: shares.abandoned,
      noResponseShare: shares.no_response,
      p50Ms: quantileOf(latency, latencyLower, 0.5),
      p95Ms: quantileOf(latency, latencyLower, 0.95),
      p99Ms: quantileOf(latency, latencyLower, 0.99),
      causes: causes
        .slice(0, MAX_CAUSES_SHOWN)
        .map(({ outcome, cause, count }) => ({ outcome, cause, share: count / all })),
    };
  }

  lastMinutes(nowMs: number): ResultCount[] {
    return resultsOf(this.#minutes?.slices(nowMs) ?? []);
  }
}

/** The share of requests that got neither a success nor a client error. */
export function unansweredShare(
  stats: Pick<RequestStats, keyof RequestStats & `${string}Share`>,
): number {
  const { serverErrorShare, refusedShare, abandonedShare, noResponseShare } = stats;
  return Math.min(1, serverErrorShare + refusedShare + abandonedShare + noResponseShare);
}

export function countOf(results: readonly ResultCount[]): number {
  return results.reduce((sum, { count }) => sum + count, 0);
}

export function addResult(results: ResultCount[], { outcome, cause, count }: ResultCount): void {
  const known = results.find((one) => one.outcome === outcome && one.cause === cause);
  if (known !== undefined) known.count += count;
  else if (results.length < MAX_RESULTS || cause === "") results.push({ outcome, cause, count });
  else addResult(results, { outcome, cause: "", count });
}

function resultsOf(slices: readonly Slice[]): ResultCount[] {
  const sums: ResultCount[] = [];
  for (const { results } of slices) for (const result of results) addResult(sums, result);
  return sums;
}

function worstFirst(a: ResultCount, b: ResultCount): number {
  return Number(isAnswered(a.outcome)) - Number(isAnswered(b.outcome)) || b.count - a.count;
}

function newSlice(): Slice {
  return { results: [], latency: [], latencySumMs: 0 };
}
