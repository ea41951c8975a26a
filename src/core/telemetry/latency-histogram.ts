/** Lower end of the histogram: a hop over loopback takes about that. */
const SMALLEST_BOUND_MS = 0.25;

/** Published in metrics and on the wire. Quantiles also use the halves of each bucket. */
const BOUNDS_PER_DOUBLING = 2;

/** Reaches 46 s, beyond every sensible request timeout. */
const BOUND_COUNT = 36;

/** Upper bounds of the latency buckets in milliseconds; one more bucket takes what is slower. */
export const LATENCY_BOUNDS_MS: readonly number[] = Array.from(
  { length: BOUND_COUNT },
  (_, i) => SMALLEST_BOUND_MS * 2 ** (i / BOUNDS_PER_DOUBLING),
);

/** How many buckets there are. */
export const LATENCY_BUCKETS = BOUND_COUNT + 1;

/** From the middle of a half bucket to its ends: 9.1 %, the largest error of a quantile. */
const QUARTER_BUCKET = 2 ** (1 / (4 * BOUNDS_PER_DOUBLING));

/** Latencies in fixed, log-spaced buckets; nothing is allocated when counting. */
export class LatencyHistogram {
  /** Count per bucket, not cumulative; the last one is above every bound. */
  readonly counts = new Uint32Array(LATENCY_BUCKETS);
  /** Of `counts`, those in the lower half of their bucket, on the logarithmic scale. */
  readonly lowerCounts = new Uint32Array(LATENCY_BUCKETS);
  count = 0;
  sumMs = 0;

  record(latencyMs: number): void {
    const half = halfBucketOf(latencyMs);
    const index = (half + 1) >> 1;
    if (half & 1) this.lowerCounts[index] = (this.lowerCounts[index] ?? 0) + 1;
    this.counts[index] = (this.counts[index] ?? 0) + 1;
    this.count += 1;
    this.sumMs += latencyMs;
  }

  /** See `quantileOf`. */
  quantileMs(q: number): number | undefined {
    return quantileOf(this.counts, this.lowerCounts, q);
  }
}

/**
 * Quantile `q` (0..1) in milliseconds: the middle of the half bucket that holds it. The first bound below that one,
 * infinite beyond the last, `undefined` without samples.
 * @param counts by bucket; empty ones at the end may be missing
 * @param lowerCounts `undefined` from a program that does not count them: the result is the bucket's upper bound
 * @param bounds of the buckets, where another program chose them
 */
export function quantileOf(
  counts: ArrayLike<number>,
  lowerCounts: ArrayLike<number> | undefined,
  q: number,
  bounds: readonly number[] = LATENCY_BOUNDS_MS,
): number | undefined {
  let total = 0;
  for (let i = 0; i < counts.length; i++) total += counts[i] ?? 0;
  if (total === 0) return undefined;
  const rank = Math.max(1, Math.ceil(q * total));
  let seen = 0;
  for (const [i, boundMs] of bounds.entries()) {
    const isLower = seen + (lowerCounts?.[i] ?? 0) >= rank;
    seen += counts[i] ?? 0;
    if (seen < rank) continue;
    if (i === 0 || lowerCounts === undefined) return boundMs;
    return boundMs / QUARTER_BUCKET ** (isLower ? 3 : 1);
  }
  return Number.POSITIVE_INFINITY;
}

/** The counts by half bucket, without empty ones at the end. A program that counts no halves has all in the upper ones. */
export function halfBucketsOf(
  counts: ArrayLike<number>,
  lowerCounts: ArrayLike<number> = [],
): number[] {
  const halves = [counts[0] ?? 0];
  for (let i = 1; i < counts.length; i++) {
    const lower = Math.min(lowerCounts[i] ?? 0, counts[i] ?? 0);
    halves.push(lower, (counts[i] ?? 0) - lower);
  }
  while (halves.at(-1) === 0) halves.pop();
  return halves;
}

/** The reverse of `halfBucketsOf`. */
export function bucketsOf(halves: readonly number[]): {
  latency: number[];
  latencyLower: number[];
} {
  const length = halves.length === 0 ? 0 : (halves.length >> 1) + 1;
  const latencyLower = Array.from({ length }, (_, i) => halves[2 * i - 1] ?? 0);
  return { latency: latencyLower.map((lower, i) => lower + (halves[2 * i] ?? 0)), latencyLower };
}

/** The upper end of a half bucket. */
export function halfBucketBoundMs(index: number): number {
  return SMALLEST_BOUND_MS * 2 ** (index / (2 * BOUNDS_PER_DOUBLING));
}

export function halfBucketOf(latencyMs: number): number {
  if (latencyMs <= SMALLEST_BOUND_MS) return 0;
  const steps = Math.log2(latencyMs / SMALLEST_BOUND_MS) * 2 * BOUNDS_PER_DOUBLING;
  return Math.min(2 * BOUND_COUNT, Math.ceil(steps));
}
