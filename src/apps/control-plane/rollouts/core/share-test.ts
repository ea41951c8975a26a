/**
 * A sequential probability ratio test of the share of failed or slow requests. It may be evaluated every second without
 * raising its error rate (Ville's inequality). Source: Wald, "Sequential Tests of Statistical Hypotheses", 1945.
 */

/** A proportion: `hits` out of `count` requests. Weighted counts may be fractional. */
export interface Proportion {
  readonly hits: number;
  readonly count: number;
}

export interface BadSharesByVersion {
  readonly fresh: Proportion;
  readonly old: Proportion;
}

export interface BadShareHypotheses {
  /** This share of bad requests is always acceptable, even if the old version has fewer. */
  readonly good: number;
  /** The difference between an unacceptable and an acceptable share of bad requests. */
  readonly gap: number;
}

/** The safety margin, in standard errors, added to the old version's estimated share of bad requests. */
const CAUTION = 2;

/**
 * Pools the shares of several operations as if both versions had the same operation mix, with effective sample sizes.
 * Sources: Mantel and Haenszel, 1959, for the weights; Kish, "Survey Sampling", 1965, for the counts.
 */
export function poolShares(parts: readonly BadSharesByVersion[]): BadSharesByVersion {
  const both = parts.filter(({ fresh, old }) => fresh.count > 0 && old.count > 0);
  const shareOf = (version: keyof BadSharesByVersion): Proportion => {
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

/**
 * Returns the log-likelihood ratio that the new version is bad. Uses an upper bound for the old version's share of bad
 * requests.
 */
export function evidenceOfBad(
  { fresh, old }: BadSharesByVersion,
  { good, gap }: BadShareHypotheses,
): number {
  // Assume a minimum share for the old version. Real errors come in bursts, so one or two are weak evidence of a fault.
  const base = Math.max(good, gap / 10, upperBound(old));
  return base + gap >= 1 ? 0 : logRatio(fresh, base, base + gap);
}

/**
 * Returns the log-likelihood ratio that the new version is good; infinite if the unacceptable share reaches 100 %.
 * @param most caps the old version's estimated share of bad requests
 */
export function evidenceOfGood(
  { fresh, old }: BadSharesByVersion,
  { good, gap }: BadShareHypotheses,
  most = 1,
): number {
  const base = Math.min(Math.max(good, (old.hits + 0.5) / (old.count + 1)), most);
  return base + gap >= 1 ? Number.POSITIVE_INFINITY : -logRatio(fresh, base, base + gap);
}

function logRatio({ hits, count }: Proportion, good: number, bad: number): number {
  return hits * Math.log(bad / good) + (count - hits) * Math.log((1 - bad) / (1 - good));
}

/** Returns the upper bound of the Wilson score interval. */
function upperBound({ hits, count }: Proportion): number {
  if (count === 0) return 1;
  const square = CAUTION ** 2;
  const spread = CAUTION * Math.sqrt(Math.max(0, (hits * (count - hits)) / count) + square / 4);
  return (hits + square / 2 + spread) / (count + square);
}
