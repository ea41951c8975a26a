/** Decides whether one part of the traffic is worse than the rest, beyond what chance explains. */
import type { AttemptEvidence } from "../../telemetry/core/health/attempt-evidence.ts";
import { MIN_FAILURES } from "../../telemetry/core/health/failure-evidence.ts";
import type { Streak } from "../../telemetry/core/health/streak.ts";

export type Counts = Pick<Streak, "bad" | "total" | "badSeconds">;

const MIN_SHARE = 0.1;

/** From this share, a fault affects practically every request. */
export const NEARLY_ALL = 0.93;

/** A pause of a process spoils many requests at once, but only for a second or two. */
const MIN_SECONDS = 4;

/** A killed instance is ejected too, but leaves the registry within this time. */
const MIN_EJECTION_MS = 4_000;

const CLEAR_RATIO = 4;

/** The ratio that suffices where the rest suffers from the same fault at second hand, as in a cycle of calls. */
export const SECOND_HAND_RATIO = 1.3;

/** The G statistic that equal shares exceed about once in a thousand comparisons. */
const MIN_G = 10.8;

export function shareOf({ bad, total }: Pick<Counts, "bad" | "total">): number {
  return total === 0 ? 0 : Math.min(1, bad / total);
}

export function sumOf(all: readonly Counts[]): Counts {
  return {
    bad: all.reduce((sum, { bad }) => sum + bad, 0),
    total: all.reduce((sum, { total }) => sum + total, 0),
    badSeconds: all.reduce((most, { badSeconds }) => Math.max(most, badSeconds), 0),
  };
}

export function keepsGoingWrong(counts: Counts): boolean {
  const { bad, badSeconds } = counts;
  return bad >= MIN_FAILURES && badSeconds >= MIN_SECONDS && shareOf(counts) >= MIN_SHARE;
}

export function staysEjected({ ejection }: AttemptEvidence): boolean {
  return (ejection?.forMs ?? 0) >= MIN_EJECTION_MS;
}

/** Whether there are enough requests to call them good. */
export function works(counts: Counts): boolean {
  return counts.total >= MIN_FAILURES && shareOf(counts) < MIN_SHARE / 2;
}

/** @param minRatio how many times the suspect's share of bad requests must be that of the rest */
export function standsOut(suspect: Counts, rest: Counts, minRatio: number = CLEAR_RATIO): boolean {
  return shareOf(suspect) >= minRatio * shareOf(rest) && contrastOf(suspect, rest) >= MIN_G;
}

/** Returns the G statistic, which grows with the difference between the two shares and with the counts. */
function contrastOf(a: Counts, b: Counts): number {
  return 2 * (logLikelihood(a) + logLikelihood(b) - logLikelihood(sumOf([a, b])));
}

function logLikelihood(counts: Counts): number {
  const term = (share: number): number => (share === 0 ? 0 : share * Math.log(share));
  return counts.total * (term(shareOf(counts)) + term(1 - shareOf(counts)));
}
