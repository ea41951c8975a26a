import { formatRequestResult } from "../../../shared/core/request-outcome.ts";
import type { EndpointTraffic, OutboundTraffic, RequestCount } from "../traffic-report.ts";
import { type Streak, StreakCounter } from "./streak.ts";

/** Callers report within this time of each other, so a success after it shows that no caller ejects the instance. */
const REPORT_SPREAD_MS = 5_000;

/** Callers report an ejection only while they call the service. Without any news, it counts for this long. */
export const EJECTION_KEPT_MS = 600_000;

/** What callers have seen of one instance. */
export interface AttemptEvidence {
  /** The attempts that failed, or whose caller gave up. Retries hide none of them, and refusals do not count. */
  readonly failed: Streak;
  readonly delayed: Streak;
  /** The result of the latest failure, such as `503` or `timeout`; `""` if unknown. */
  readonly cause: string;
  /** Set while a caller ejects the instance. */
  readonly ejection?: { readonly forMs: number; readonly sinceLastMs: number } | undefined;
}

/** The attempts at one instance within one report. */
export interface AttemptSample {
  readonly seconds: number;
  total: number;
  failed: number;
  delayed: number;
  isEjected: boolean;
  cause: string;
}

/** Combines a report's attempts and requests by instance. */
export function attemptSamples(
  { endpoints, requests, seconds }: Pick<OutboundTraffic, "endpoints" | "requests" | "seconds">,
  countDelayed: (row: RequestCount) => number,
): Map<string, AttemptSample> {
  const samples = new Map<string, AttemptSample>();
  for (const endpoint of endpoints) samples.set(endpoint.id, sampleOf(endpoint, seconds));
  for (const row of requests) {
    const sample = samples.get(row.endpoint);
    if (sample === undefined || row.outcome === "client_error") continue;
    if (row.outcome === "success") sample.delayed += countDelayed(row);
    else if (row.outcome === "refused") sample.failed -= row.count;
    else {
      // A cancelled attempt alone proves nothing, because callers end their streams that way.
      if (row.outcome === "abandoned") sample.failed += row.count;
      sample.cause = formatRequestResult(row);
    }
  }
  return samples;
}

function sampleOf(endpoint: EndpointTraffic, seconds: number): AttemptSample {
  const { succeeded, failed, cancelled, ejectedBy, retried, connections } = endpoint;
  // An open connection is counted only when it closes, so a second in which it delivers data stands for a success.
  const total = succeeded + failed + cancelled + (connections?.receivedBytes ? seconds : 0);
  const cause = retried?.[0] === undefined ? "" : formatRequestResult(retried[0]);
  return { seconds, total, failed, delayed: 0, isEjected: ejectedBy > 0, cause };
}

export function isBadSample({ failed, delayed, isEjected }: AttemptSample): boolean {
  return failed > 0 || delayed > 0 || isEjected;
}

export class AttemptRecord {
  usedAtMs = 0;
  readonly #failed = new StreakCounter();
  readonly #delayed = new StreakCounter();
  #cause = "";
  #ejection: { readonly sinceMs: number; atMs: number } | undefined;

  add({ seconds, total, failed, delayed, isEjected, cause }: AttemptSample, nowMs: number): void {
    this.usedAtMs = nowMs;
    this.#failed.add(failed, total, nowMs, seconds);
    this.#delayed.add(delayed, total, nowMs, seconds);
    if (cause !== "") this.#cause = cause;
    if (isEjected) {
      this.#ejection ??= { sinceMs: nowMs, atMs: nowMs };
      this.#ejection.atMs = nowMs;
    } else if (total > failed && nowMs - (this.#ejection?.atMs ?? nowMs) > REPORT_SPREAD_MS)
      this.#ejection = undefined;
  }

  read(nowMs: number): AttemptEvidence {
    const { sinceMs = 0, atMs = Number.NEGATIVE_INFINITY } = this.#ejection ?? {};
    const sinceLastMs = nowMs - atMs;
    return {
      failed: this.#failed.read(nowMs),
      delayed: this.#delayed.read(nowMs),
      cause: this.#cause,
      ejection: sinceLastMs > EJECTION_KEPT_MS ? undefined : { forMs: atMs - sinceMs, sinceLastMs },
    };
  }
}

export function newAttemptRecord(): AttemptRecord {
  return new AttemptRecord();
}
