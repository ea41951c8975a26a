import { halfBucketBoundMs } from "../../../../telemetry/core/latency-histogram.ts";

export interface RequestSample {
  readonly requests: number;
  /** The number of requests that ended in neither success nor a client error. */
  readonly failed: number;
  /** The latency histogram of successful requests, by half bucket. Trailing empty buckets may be omitted. */
  readonly latency: readonly number[];
}

/** Samples by operation. The key `""` holds connections, and requests whose operation is unknown. */
export type Samples = ReadonlyMap<string, RequestSample>;

export const NO_SAMPLE: RequestSample = { requests: 0, failed: 0, latency: [] };

export function addSamples(a: RequestSample, b: RequestSample): RequestSample {
  const [longer, shorter] = a.latency.length < b.latency.length ? [b, a] : [a, b];
  return {
    requests: a.requests + b.requests,
    failed: a.failed + b.failed,
    latency: longer.latency.map((count, i) => count + (shorter.latency[i] ?? 0)),
  };
}

export function sumSamples(samples: Samples): RequestSample {
  return [...samples.values()].reduce(addSamples, NO_SAMPLE);
}

export function mergeSamples(a: Samples, b: Samples): Samples {
  const all = new Map(a);
  for (const [operation, sample] of b)
    all.set(operation, addSamples(all.get(operation) ?? NO_SAMPLE, sample));
  return all;
}

/** Fewer failures do not show that a version is broken. */
const MANY_FAILURES = 10;

type Outcomes = Pick<RequestSample, "requests" | "failed">;

/** Whether requests show a broken version even without a comparison. */
export function mostlyFails({ requests, failed }: Outcomes): boolean {
  return failed >= MANY_FAILURES && 2 * failed > requests;
}

export function exceedsErrorRate({ requests, failed }: Outcomes, percent: number): boolean {
  return 100 * failed > percent * requests;
}

/** Counts the successful requests in the latency histogram, from half bucket `first` on. */
export function countSuccesses({ latency }: RequestSample, first = 0): number {
  let count = 0;
  for (let i = first; i < latency.length; i++) count += latency[i] ?? 0;
  return count;
}

/** Estimates a latency quantile to within 10 %; 0 without successes. */
export function quantileMs(sample: RequestSample, quantile: number): number {
  const rank = quantile * countSuccesses(sample);
  if (rank === 0) return 0;
  let seen = 0;
  const index = sample.latency.findIndex((count) => {
    seen += count;
    return seen >= rank;
  });
  return halfBucketBoundMs(index - 0.5);
}
