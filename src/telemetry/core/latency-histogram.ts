/** The histogram's smallest bound, about the latency of a loopback hop. */
const SMALLEST_BOUND_MS = 0.25;

/**
 * The number of buckets per doubling of latency, in metrics and on the wire. For quantiles, each bucket is split into
 * two halves.
 */
const BOUNDS_PER_DOUBLING = 2;

/** This many bounds reach 46 s, beyond every sensible request timeout. */
const BOUND_COUNT = 36;

/** The upper bounds of the latency buckets in milliseconds. One extra bucket holds all slower requests. */
export const LATENCY_BOUNDS_MS: readonly number[] = Array.from(
  { length: BOUND_COUNT },
  (_, i) => SMALLEST_BOUND_MS * 2 ** (i / BOUNDS_PER_DOUBLING),
);

export const LATENCY_BUCKET_COUNT = BOUND_COUNT + 1;

const FIRST_UNBOUNDED_HALF = 2 * BOUND_COUNT - 1;

/** The ratio from the centre of a half bucket to its bounds. It limits a quantile's error to 9.1 %. */
const QUARTER_BUCKET = 2 ** (1 / (4 * BOUNDS_PER_DOUBLING));

/** A latency histogram at double resolution: each published bucket has two halves. See `toWholeBuckets`. */
export interface LatencyHistogram {
  /** Counts by half bucket. Empty buckets at the end may be missing. */
  readonly latency: readonly number[];
  readonly latencySumMs: number;
}

export interface LatencySum extends LatencyHistogram {
  readonly latency: number[];
  latencySumMs: number;
}

/** Counts one latency. It allocates only for a latency above all earlier ones. */
export function recordLatency(sum: LatencySum, latencyMs: number): void {
  const half = halfBucketOf(latencyMs);
  while (sum.latency.length <= half) sum.latency.push(0);
  sum.latency[half] = (sum.latency[half] ?? 0) + 1;
  sum.latencySumMs += latencyMs;
}

export function addLatencies(sum: LatencySum, more: LatencyHistogram): void {
  sum.latencySumMs += more.latencySumMs;
  addBuckets(sum.latency, more.latency);
}

/** Adds `counts` to `sums` bucket by bucket, and returns `sums`. */
export function addBuckets(sums: number[], counts: readonly number[]): number[] {
  // `push` would reserve half as much room again, in each of a fleet's many histograms.
  if (sums.length < counts.length) sums.length = counts.length;
  for (let i = 0; i < counts.length; i++) sums[i] = (sums[i] ?? 0) + (counts[i] ?? 0);
  return sums;
}

export function bucketsSince(now: readonly number[], earlier: readonly number[] = []): number[] {
  return now.map((count, i) => Math.max(0, count - (earlier[i] ?? 0)));
}

/** Counts the latencies above `limitMs`. Like a quantile, each latency is taken as the middle of its half bucket. */
export function countSlowerThan(histogram: LatencyHistogram, limitMs: number): number {
  const { latency } = histogram;
  if (halfBucketOf(limitMs) >= FIRST_UNBOUNDED_HALF) return countUnboundedAbove(histogram, limitMs);
  let count = 0;
  for (let i = halfBucketOf(limitMs * QUARTER_BUCKET); i < latency.length; i++)
    count += latency[i] ?? 0;
  return count;
}

/** The last bucket has no upper bound, so its latencies are judged by their mean, which the sum reveals. */
function countUnboundedAbove({ latency, latencySumMs }: LatencyHistogram, limitMs: number): number {
  let [count, sumMs] = [0, latencySumMs];
  for (const [i, inBucket] of latency.entries()) {
    if (i >= FIRST_UNBOUNDED_HALF) count += inBucket;
    else sumMs -= (inBucket * halfBucketBoundMs(i)) / QUARTER_BUCKET;
  }
  return sumMs > count * limitMs ? count : 0;
}

/** The percentiles that Weir displays. They are accurate to 10 %, and `undefined` without samples. */
export interface Percentiles {
  readonly p50Ms: number | undefined;
  readonly p95Ms: number | undefined;
  readonly p99Ms: number | undefined;
}

/** A percentile beyond the last bucket bound is infinite. */
export function percentilesOf(histogram: LatencyHistogram): Percentiles {
  const { latency, latencyLower } = toWholeBuckets(histogram.latency);
  return {
    p50Ms: quantileOf(latency, latencyLower, 0.5),
    p95Ms: quantileOf(latency, latencyLower, 0.95),
    p99Ms: quantileOf(latency, latencyLower, 0.99),
  };
}

/**
 * Returns quantile `q` (0..1) in milliseconds: the middle of the half bucket that contains it. The result is at least
 * the first bound, infinite beyond the last bound, and `undefined` without samples.
 * @param counts by bucket; trailing empty buckets may be missing
 * @param lowerCounts the counts in each bucket's lower half
 * @param bounds the bucket bounds, if another program chose them
 */
export function quantileOf(
  counts: ArrayLike<number>,
  lowerCounts: ArrayLike<number>,
  q: number,
  bounds: readonly number[] = LATENCY_BOUNDS_MS,
): number | undefined {
  let total = 0;
  for (let i = 0; i < counts.length; i++) total += counts[i] ?? 0;
  if (total === 0) return undefined;
  const rank = Math.max(1, Math.ceil(q * total));
  let seen = 0;
  for (const [i, boundMs] of bounds.entries()) {
    const isLower = seen + (lowerCounts[i] ?? 0) >= rank;
    seen += counts[i] ?? 0;
    if (seen < rank) continue;
    if (i === 0) return boundMs;
    return boundMs / QUARTER_BUCKET ** (isLower ? 3 : 1);
  }
  return Number.POSITIVE_INFINITY;
}

/** Splits bucket counts into half buckets, without trailing zeros. If `lowerCounts` is empty, all go to the upper halves. */
export function halfBucketsOf(counts: ArrayLike<number>, lowerCounts: ArrayLike<number>): number[] {
  const halves = [counts[0] ?? 0];
  for (let i = 1; i < Math.min(counts.length, LATENCY_BUCKET_COUNT); i++) {
    const lower = Math.min(lowerCounts[i] ?? 0, counts[i] ?? 0);
    halves.push(lower, (counts[i] ?? 0) - lower);
  }
  while (halves.at(-1) === 0) halves.pop();
  return halves;
}

/** The inverse of `halfBucketsOf`. */
export function toWholeBuckets(halves: readonly number[]): {
  latency: number[];
  latencyLower: number[];
} {
  const length = halves.length === 0 ? 0 : (halves.length >> 1) + 1;
  const [latency, latencyLower] = [new Array<number>(length), new Array<number>(length)];
  for (let i = 0; i < length; i++) {
    // Reading index -1 would look up a property by name, which is slow.
    const lower = i === 0 ? 0 : (halves[2 * i - 1] ?? 0);
    latencyLower[i] = lower;
    latency[i] = lower + (halves[2 * i] ?? 0);
  }
  return { latency, latencyLower };
}

/**
 * The upper bounds of a coarse histogram, for metrics that have many label values. They are densest where callers
 * usually set their targets. Each is also in `LATENCY_BOUNDS_MS`, so the coarse counts are exact.
 */
export const COARSE_BOUNDS_MS: readonly number[] = [4, 16, 64, 128, 256, 512, 1_024, 4_096];

const COARSE_BUCKET_OF_HALF = Array.from(
  { length: 2 * BOUND_COUNT + 1 },
  (_, half) => COARSE_BOUNDS_MS.filter((boundMs) => boundMs < halfBucketBoundMs(half)).length,
);

/** @param counts by coarse bucket. It has one more entry than there are bounds. */
export function addToCoarseBuckets(counts: number[], halves: readonly number[]): void {
  for (let half = 0; half < halves.length; half++) {
    const bucket = COARSE_BUCKET_OF_HALF[half] ?? COARSE_BOUNDS_MS.length;
    counts[bucket] = (counts[bucket] ?? 0) + (halves[half] ?? 0);
  }
}

export function halfBucketBoundMs(index: number): number {
  return SMALLEST_BOUND_MS * 2 ** (index / (2 * BOUNDS_PER_DOUBLING));
}

/** Caches the last bucket lookup, because each latency is recorded in several histograms in a row. */
const latest = { latencyMs: SMALLEST_BOUND_MS, half: 0 };

export function halfBucketOf(latencyMs: number): number {
  if (latencyMs <= SMALLEST_BOUND_MS) return 0;
  if (latencyMs === latest.latencyMs) return latest.half;
  const steps = Math.log2(latencyMs / SMALLEST_BOUND_MS) * 2 * BOUNDS_PER_DOUBLING;
  latest.latencyMs = latencyMs;
  latest.half = Math.min(2 * BOUND_COUNT, Math.ceil(steps));
  return latest.half;
}
