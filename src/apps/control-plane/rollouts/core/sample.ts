import { halfBucketBoundMs } from "../../../../core/telemetry/latency-histogram.ts";

/** The requests that one version ended. */
export interface Sample {
  readonly requests: number;
  /** All but successes and client errors. */
  readonly failed: number;
  /** Of the successes, by half bucket of the latency histogram; empty ones at the end may be missing. */
  readonly latency: readonly number[];
}

/** By operation. `""` stands for connections, and for requests whose operation is not known. */
export type Samples = ReadonlyMap<string, Sample>;

export const NO_SAMPLE: Sample = { requests: 0, failed: 0, latency: [] };

export function sumOf(a: Sample, b: Sample): Sample {
  const [longer, shorter] = a.latency.length < b.latency.length ? [b, a] : [a, b];
  return {
    requests: a.requests + b.requests,
    failed: a.failed + b.failed,
    latency: longer.latency.map((count, i) => count + (shorter.latency[i] ?? 0)),
  };
}

export function totalOf(samples: Samples): Sample {
  return [...samples.values()].reduce(sumOf, NO_SAMPLE);
}

export function merged(a: Samples, b: Samples): Samples {
  const all = new Map(a);
  for (const [operation, sample] of b)
    all.set(operation, sumOf(all.get(operation) ?? NO_SAMPLE, sample));
  return all;
}

/** The successes in the half buckets from `first` on. */
export function successesOf({ latency }: Sample, first = 0): number {
  let count = 0;
  for (let i = first; i < latency.length; i++) count += latency[i] ?? 0;
  return count;
}

/** Within 10 %; 0 without successes. */
export function quantileMs(sample: Sample, quantile: number): number {
  const rank = quantile * successesOf(sample);
  if (rank === 0) return 0;
  let seen = 0;
  const index = sample.latency.findIndex((count) => {
    seen += count;
    return seen >= rank;
  });
  return halfBucketBoundMs(index - 0.5);
}
