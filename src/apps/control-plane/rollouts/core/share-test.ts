/**
 * A sequential probability ratio test of the share of requests that fare badly. It may be looked at every second without
 * raising its error rate (Ville's inequality). Source: Wald, "Sequential Tests of Statistical Hypotheses", 1945.
 */

/** `hits` of `count` requests. Weighted counts are not whole. */
export interface Share {
  readonly hits: number;
  readonly count: number;
}

export interface Shares {
  readonly fresh: Share;
  readonly old: Share;
}

export interface Hypotheses {
  /** A share up to this is good, however low the old version's is. */
  readonly good: number;
  /** By how much a bad share exceeds a good one. */
  readonly gap: number;
}

/** The old version's share is an estimate too. A failure is judged against a bound this many standard errors worse. */
const CAUTION = 2;

/**
 * The shares of several operations as if both versions had the same mix of them, with the counts that are as precise.
 * Sources: Mantel and Haenszel, 1959, for the weights; Kish, "Survey Sampling", 1965, for the counts.
 */
export function pooled(parts: readonly Shares[]): Shares {
  const both = parts.filter(({ fresh, old }) => fresh.count > 0 && old.count > 0);
  const shareOf = (version: keyof Shares): Share => {
    let [weights, hits, variance] = [0, 0, 0];
    for (const part of both) {
      const weight = (part.fresh.count * part.old.count) / (part.fresh.count + part.old.count);
      weights += weight;
      hits += (weight * part[version].hits) / part[version].count;
      variance += weight ** 2 / part[version].count;
    }
    const scale = weights === 0 ? 0 : weights / variance;
    return { hits: hits * scale, count: weights * scale };
  };
  return { fresh: shareOf("fresh"), old: shareOf("old") };
}

/** The logarithm of how much likelier the new version is bad than good, in its favour where the old one's share is uncertain. */
export function evidenceOfBad({ fresh, old }: Shares, { good, gap }: Hypotheses): number {
  // Real errors come in bursts, so that one or two say little, even against a flawless old version.
  const base = Math.max(good, gap / 10, upperBound(old));
  return base + gap >= 1 ? 0 : logRatio(fresh, base, base + gap);
}

/**
 * The reverse, by the old version's likeliest share. Infinite where no share could be worse by the gap.
 * @param most stands for a higher share of the old version
 */
export function evidenceOfGood(
  { fresh, old }: Shares,
  { good, gap }: Hypotheses,
  most = 1,
): number {
  const base = Math.min(Math.max(good, (old.hits + 0.5) / (old.count + 1)), most);
  return base + gap >= 1 ? Number.POSITIVE_INFINITY : -logRatio(fresh, base, base + gap);
}

function logRatio({ hits, count }: Share, good: number, bad: number): number {
  return hits * Math.log(bad / good) + (count - hits) * Math.log((1 - bad) / (1 - good));
}

/** Of Wilson's interval. */
function upperBound({ hits, count }: Share): number {
  if (count === 0) return 1;
  const square = CAUTION ** 2;
  const spread = CAUTION * Math.sqrt(Math.max(0, (hits * (count - hits)) / count) + square / 4);
  return (hits + square / 2 + spread) / (count + square);
}
