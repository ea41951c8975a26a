import { halfBucketBoundMs, halfBucketOf } from "../../../../core/telemetry/latency-histogram.ts";

/**
 * Compares a new version with the old one by three sequential probability ratio tests: of its errors, its median and its
 * 90th percentile. Each may be looked at every second without raising its error rate (Ville's inequality).
 * Source: Wald, "Sequential Tests of Statistical Hypotheses", 1945. docs/rollouts.md states the hypotheses.
 */

/** The requests that one version ended. */
export interface Sample {
  readonly requests: number;
  readonly failed: number;
  /** By half bucket of the latency histogram; empty ones at the end may be missing. */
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
  if (rejects(errorEvidence(fresh, worstErrorRate(old), tolerance))) {
    const why = `${errorsText(fresh)} of the new version's requests failed, and ${errorsText(old)} of the old one's`;
    return { kind: "fail", why };
  }
  if (Math.min(fresh.requests, old.requests) < MIN_REQUESTS) return { kind: "undecided" };
  let isPassed =
    errorEvidence(fresh, (old.failed + 0.5) / (old.requests + 1), tolerance) <= Math.log(MISS);
  for (const { name, quantile, good, bad } of LATENCY_TESTS) {
    const evidenceAt = (q: number): number =>
      logRatio(slowerThan(fresh, quantileIndex(old, q), tolerance), fresh.requests, good, bad);
    const error = Math.sqrt((quantile * (1 - quantile)) / old.requests);
    if (rejects(evidenceAt(quantile + CAUTION * error))) {
      const [now, before] = [fresh, old].map((one) => quantileMs(one, quantile).toPrecision(3));
      const why = `the ${name} of the new version's latency is ${Number(now)} ms, and the old one's ${Number(before)} ms`;
      return { kind: "fail", why };
    }
    isPassed &&= evidenceAt(quantile) <= Math.log(MISS);
  }
  return { kind: isPassed ? "pass" : "undecided" };
}

/** The logarithm of how much likelier `hits` of `count` are at the rate `bad` than at `good`. */
function logRatio(hits: number, count: number, good: number, bad: number): number {
  return hits * Math.log(bad / good) + (count - hits) * Math.log((1 - bad) / (1 - good));
}

function errorEvidence(fresh: Sample, oldRate: number, { errorIncrease }: Tolerance): number {
  const bad = oldRate + errorIncrease / 100;
  // An old version that fails nearly everything is no yardstick.
  return bad >= 1 ? 0 : logRatio(fresh.failed, fresh.requests, oldRate, bad);
}

/** The upper end of Wilson's interval. */
function worstErrorRate({ failed, requests }: Sample): number {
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

function quantileIndex({ latency, requests }: Sample, quantile: number): number {
  let seen = 0;
  const index = latency.findIndex((count) => {
    seen += count;
    return seen >= quantile * requests;
  });
  return index === -1 ? latency.length - 1 : index;
}

/** Within 10 %; 0 without requests. */
export function quantileMs(sample: Sample, quantile: number): number {
  return sample.requests === 0 ? 0 : middleMs(quantileIndex(sample, quantile));
}

function middleMs(index: number): number {
  return halfBucketBoundMs(index - 0.5);
}

function errorsText({ failed, requests }: Sample): string {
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
