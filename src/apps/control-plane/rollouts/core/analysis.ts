import { halfBucketBoundMs, halfBucketOf } from "../../../../core/telemetry/latency-histogram.ts";

/**
 * Compares a new version with the old one by four sequential probability ratio tests: of its errors, its client errors, its median and its
 * 90th percentile. Each may be looked at every second without raising its error rate (Ville's inequality).
 * Source: Wald, "Sequential Tests of Statistical Hypotheses", 1945. docs/rollouts.md states the hypotheses.
 */

/** The requests that one version ended. */
export interface Sample {
  readonly requests: number;
  /** All but successes and client errors. */
  readonly failed: number;
  /** Of the successes, by half bucket of the latency histogram; empty ones at the end may be missing. */
  readonly latency: readonly number[];
}

export const NO_SAMPLE: Sample = { requests: 0, failed: 0, latency: [] };

export interface Tolerance {
  /** A rise of the error rate, in percentage points, that must not pass. */
  readonly errorIncrease: number;
  /** Of the new version's median and 90th percentile to the old one's. */
  readonly latencyRatio: number;
}

export type Verdict =
  | { readonly kind: "pass" | "undecided" }
  | { readonly kind: "fail"; readonly why: string };

/** The chance that one test fails a version that is as good as the old one. */
const FALSE_ALARM = 0.001;

/** The same for tests of the last minute, which are repeated for as long as a rollout lasts. */
export const RECENT_FALSE_ALARM = 0.000_001;

/** The chance that one test of one step passes a version that is as bad as the tolerance says. */
const MISS = 0.05;

/** Of each version, before latencies are compared: the first requests of a process are slow. */
const MIN_REQUESTS = 50;

/** Smaller differences are those of the network and the scheduler. */
const LATENCY_SLACK_MS = 2;

/** The old version's figures are estimates too. A failure is judged against a bound this many standard errors worse. */
const CAUTION = 2;

/**
 * `leastIncrease`, in percentage points: client errors vary with the callers, and a small rise would take very long to rule out.
 * `mostRate` stands for a higher one of the old version, so that its repair can pass, and a version as broken cannot.
 */
const ERROR_TESTS = [
  { how: "failed", leastIncrease: 0, mostRate: 0.9, badOf: ({ failed }: Sample) => failed },
  {
    how: "did not succeed",
    leastIncrease: 10,
    mostRate: 1,
    badOf: (sample: Sample) => Math.max(sample.failed, sample.requests - successesOf(sample)),
  },
];

type Errors = Pick<Sample, "failed" | "requests">;

/** `good` and `bad`: the shares of requests beyond the limit under the two hypotheses, on both sides of `1 - quantile`. */
const LATENCY_TESTS = [
  { name: "median", quantile: 0.5, good: 0.4, bad: 0.6 },
  { name: "90th percentile", quantile: 0.9, good: 0.07, bad: 0.14 },
];

export function judge(
  fresh: Sample,
  old: Sample,
  tolerance: Tolerance,
  falseAlarm = FALSE_ALARM,
): Verdict {
  if (fresh.requests === 0 || old.requests === 0) return { kind: "undecided" };
  const rejects = (evidence: number): boolean => evidence >= -Math.log(falseAlarm);
  let isPassed = Math.min(fresh.requests, old.requests) >= MIN_REQUESTS;
  for (const { how, leastIncrease, mostRate, badOf } of ERROR_TESTS) {
    const now = { failed: badOf(fresh), requests: fresh.requests };
    const before = { failed: badOf(old), requests: old.requests };
    const increase = Math.max(leastIncrease, tolerance.errorIncrease) / 100;
    if (rejects(errorEvidence(now, worstErrorRate(before), increase))) {
      const why = `${errorsText(now)} of the new version's requests ${how}, and ${errorsText(before)} of the old one's`;
      return { kind: "fail", why };
    }
    const oldRate = Math.min((before.failed + 0.5) / (before.requests + 1), mostRate);
    isPassed &&= oldRate + increase >= 1 || errorEvidence(now, oldRate, increase) <= Math.log(MISS);
  }
  const latency = judgeLatency(fresh, old, tolerance, rejects);
  return latency.kind === "pass" && !isPassed ? { kind: "undecided" } : latency;
}

/** Among successes: quick failures say nothing of a version's speed. */
function judgeLatency(
  fresh: Sample,
  old: Sample,
  tolerance: Tolerance,
  rejects: (evidence: number) => boolean,
): Verdict {
  const [count, oldCount] = [successesOf(fresh), successesOf(old)];
  // An old version that rarely succeeds is no yardstick.
  if (oldCount < MIN_REQUESTS && 2 * oldCount < old.requests) return { kind: "pass" };
  if (Math.min(count, oldCount) < MIN_REQUESTS) return { kind: "undecided" };
  let isPassed = true;
  for (const { name, quantile, good, bad } of LATENCY_TESTS) {
    const evidenceAt = (q: number): number =>
      logRatio(slowerThan(fresh, quantileIndex(old, q), tolerance), count, good, bad);
    const error = Math.sqrt((quantile * (1 - quantile)) / oldCount);
    if (rejects(evidenceAt(quantile + CAUTION * error))) {
      const [now, before] = [fresh, old].map((one) => quantileMs(one, quantile).toPrecision(3));
      const why = `the ${name} of the new version's latency is ${Number(now)} ms, and the old one's ${Number(before)} ms`;
      return { kind: "fail", why };
    }
    isPassed &&= evidenceAt(quantile) <= Math.log(MISS);
  }
  return { kind: isPassed ? "pass" : "undecided" };
}

function successesOf({ latency }: Sample): number {
  return latency.reduce((sum, count) => sum + count, 0);
}

/** The logarithm of how much likelier `hits` of `count` are at the rate `bad` than at `good`. */
function logRatio(hits: number, count: number, good: number, bad: number): number {
  return hits * Math.log(bad / good) + (count - hits) * Math.log((1 - bad) / (1 - good));
}

function errorEvidence(fresh: Errors, oldRate: number, increase: number): number {
  const bad = oldRate + increase;
  // An old version that fails nearly everything is no yardstick.
  return bad >= 1 ? 0 : logRatio(fresh.failed, fresh.requests, oldRate, bad);
}

/** The upper end of Wilson's interval. */
function worstErrorRate({ failed, requests }: Errors): number {
  const square = CAUTION ** 2;
  const spread = CAUTION * Math.sqrt((failed * (requests - failed)) / requests + square / 4);
  return (failed + square / 2 + spread) / (requests + square);
}

/** How many requests took longer than the tolerance allows for the old version's half bucket `index`. */
function slowerThan({ latency }: Sample, index: number, { latencyRatio }: Tolerance): number {
  const oldMs = middleMs(index);
  const limit = halfBucketOf(Math.max(oldMs * latencyRatio, oldMs + LATENCY_SLACK_MS));
  let count = 0;
  for (let i = limit + 1; i < latency.length; i++) count += latency[i] ?? 0;
  return count;
}

function quantileIndex(sample: Sample, quantile: number): number {
  const { latency } = sample;
  const rank = quantile * successesOf(sample);
  let seen = 0;
  const index = latency.findIndex((count) => {
    seen += count;
    return seen >= rank;
  });
  return index === -1 ? latency.length - 1 : index;
}

/** Within 10 %; 0 without successes. */
export function quantileMs(sample: Sample, quantile: number): number {
  return successesOf(sample) === 0 ? 0 : middleMs(quantileIndex(sample, quantile));
}

function middleMs(index: number): number {
  return halfBucketBoundMs(index - 0.5);
}

function errorsText({ failed, requests }: Errors): string {
  return `${Number(((100 * failed) / requests).toFixed(1))} % (${failed} of ${requests})`;
}

export function sumOf(a: Sample, b: Sample): Sample {
  const [longer, shorter] = a.latency.length < b.latency.length ? [b, a] : [a, b];
  return {
    requests: a.requests + b.requests,
    failed: a.failed + b.failed,
    latency: longer.latency.map((count, i) => count + (shorter.latency[i] ?? 0)),
  };
}
