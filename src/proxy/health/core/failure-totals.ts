/** Decides whether the failures of one or more operations are lasting, and when they are over. */
import { LASTING_MOMENTS, MANY_ERRORS, MOMENT_MS, PATIENCE_MS } from "./failure-run.ts";

/** Errors move requests only if a service that fails this share of them would have as many in one of 10,000 cases. */
const USUAL_ERRORS = { share: 0.3, chance: 1e-4 };

/** Successes in a row end the evidence once a failing service would have as many in one of 100 outages. */
const RECOVERY_CHANCE = 1e-2;

/** The failures that no success has refuted, the successes among them, and when the first of them began. */
export interface FailureTotals {
  readonly failures: number;
  readonly successes: number;
  readonly sinceMs: number;
}

/** Leaves out the first failure of each operation, because any operation fails once in a while. */
export function sumOf(operations: readonly FailureTotals[]): FailureTotals {
  const sum = { failures: 0, successes: 0, sinceMs: Number.POSITIVE_INFINITY };
  for (const { failures, successes, sinceMs } of operations) {
    if (failures === 0) continue;
    sum.failures += failures - 1;
    sum.successes += successes;
    sum.sinceMs = Math.min(sum.sinceMs, sinceMs);
  }
  return sum;
}

export function keepsHanging({ failures, sinceMs }: FailureTotals, nowMs: number): boolean {
  return failures >= LASTING_MOMENTS && nowMs - sinceMs >= PATIENCE_MS;
}

/** Uses Chernoff's bound for the binomial distribution. */
export function keepsFailing(
  { failures, successes, sinceMs }: FailureTotals,
  nowMs: number,
): boolean {
  const { share, chance } = USUAL_ERRORS;
  const count = failures + successes;
  const surprise = (seen: number, expected: number): number =>
    seen === 0 ? 0 : seen * Math.log(seen / (count * expected));
  return (
    nowMs - sinceMs >= (failures >= MANY_ERRORS ? 2 * MOMENT_MS : PATIENCE_MS) &&
    failures > count * share &&
    surprise(failures, share) + surprise(successes, 1 - share) > -Math.log(chance)
  );
}

/** The more successes there have been among the failures, the more of them in a row it takes to show a recovery. */
export function successesToRecover({ failures, successes }: FailureTotals): number {
  const count = failures + successes + 2;
  return Math.log(RECOVERY_CHANCE / count) / Math.log((successes + 1) / count);
}
