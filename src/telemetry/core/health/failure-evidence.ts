import { SlidingWindow } from "../sliding-window.ts";
import { ALARM_WINDOW } from "../stats-windows.ts";

/** Fewer failures than this never count as an incident. */
export const MIN_FAILURES = 5;

/** How many failures beyond the tolerated number start an incident. A smaller excess often occurs by chance. */
const MIN_EXCESS_FAILURES = 4;

/** An incident ends after a run of successes that a service with the same failure rate has with this probability. */
const FALSE_RECOVERY_PROBABILITY = 0.0001;
const MIN_SUCCESSES = 5;

/** The time in which every caller reports, so that one caller's successes cannot hide another caller's failures. */
const MIN_RECOVERY_MS = 5_000;

/** The last two minutes alone prove a recovery if they have enough requests to tolerate this many failures. */
const CONCLUSIVE_TOLERATED_FAILURES = 10;

/** Incidents within this time of each other count as one recurring fault. The time covers an hourly job. */
const RECURRENCE_MS = 90 * 60_000;

/** Two replicas may record the same failure this far apart, because of report delays and clock differences. */
const SAME_FAILURE_MS = 10_000;

/** Failures are forgotten after this time, which covers a daily job. */
export const EVIDENCE_LIFETIME_MS = 25 * 3_600_000;

export interface FailureCounts {
  failures: number;
  total: number;
}

/** A period in which too many requests failed. The counts run from its first failure to its last failure. */
export interface Incident extends Readonly<FailureCounts> {
  readonly durationMs: number;
  readonly sinceLastFailureMs: number;
  /** The number of further successes that end the incident. */
  readonly missingSuccesses: number;
}

interface FailingPeriod extends FailureCounts {
  readonly startedAtMs: number;
  lastFailureAtMs: number;
  /** The requests after the period. They become part of the period when too many of them have failed. */
  after: FailureCounts;
  isIncident: boolean;
  /** The number of requests between the previous incident and this period, or 0 if the two are unrelated. */
  readonly pause: number;
  readonly minSuccesses: number;
}

const noCounts = (): FailureCounts => ({ failures: 0, total: 0 });

/**
 * Decides whether more than a tolerated share of requests fails. Both the start and the end of an incident are
 * cumulative sum (CUSUM) tests. They count requests instead of seconds, so they work at any request rate, and a pause
 * in traffic changes nothing.
 */
export class FailureEvidence {
  readonly #recent = new SlidingWindow({ ...ALARM_WINDOW, newSlice: noCounts });
  #period: FailingPeriod | undefined;
  #endedIncident: FailingPeriod | undefined;

  /** Whether recent failures are an incident, or could still become one. */
  get hasFailures(): boolean {
    return this.#period !== undefined;
  }

  /** @param tolerated the share of requests that may fail, from 0 to 1 */
  add(counts: FailureCounts, tolerated: number, nowMs: number): void {
    if (counts.total === 0) return;
    this.#endIfRecovered(tolerated, nowMs);
    addCounts(this.#recent.current(nowMs), counts);
    if (excessOf(counts, tolerated) > 0) this.#period ??= this.#newPeriod(tolerated, nowMs);
    if (this.#endedIncident !== undefined) addCounts(this.#endedIncident.after, counts);
    const period = this.#period;
    if (period === undefined) return;
    addCounts(period.after, counts);
    if (excessOf(period.after, tolerated) <= 0) return;
    addCounts(period, period.after);
    period.after = noCounts();
    period.lastFailureAtMs = nowMs;
    // The last condition keeps a brief fault of a busy service from counting as an incident.
    period.isIncident ||=
      period.failures >= MIN_FAILURES &&
      excessOf(period, tolerated) >= MIN_EXCESS_FAILURES &&
      excessOf(this.#recentCounts(nowMs), tolerated) > 0;
  }

  incident(tolerated: number, nowMs: number): Incident | undefined {
    this.#endIfRecovered(tolerated, nowMs);
    const period = this.#period;
    if (!period?.isIncident) return undefined;
    return {
      failures: period.failures,
      total: Math.round(period.total),
      durationMs: period.lastFailureAtMs - period.startedAtMs,
      sinceLastFailureMs: nowMs - period.lastFailureAtMs,
      missingSuccesses: missingSuccessesOf(period, tolerated),
    };
  }

  /**
   * Continues an incident that this process missed during a restart or a partition, unless it saw that incident end.
   * @returns whether the incident was adopted
   */
  adopt(incident: Incident, nowMs: number): boolean {
    const { failures, total, durationMs, sinceLastFailureMs, missingSuccesses } = incident;
    const lastFailureAtMs = nowMs - sinceLastFailureMs;
    const endedAtMs = this.#endedIncident?.lastFailureAtMs ?? Number.NEGATIVE_INFINITY;
    if (this.#period?.isIncident || lastFailureAtMs <= endedAtMs + SAME_FAILURE_MS) return false;
    const minSuccesses = Math.max(missingSuccesses, successesToRecover(incident));
    this.#period = {
      failures,
      total,
      startedAtMs: lastFailureAtMs - durationMs,
      lastFailureAtMs,
      after: { failures: 0, total: minSuccesses - missingSuccesses },
      isIncident: true,
      pause: 0,
      minSuccesses,
    };
    return true;
  }

  /** Discards the recent failures, which ends an incident. */
  end(): void {
    if (this.#period?.isIncident) this.#endedIncident = this.#period;
    this.#period = undefined;
  }

  #newPeriod(tolerated: number, nowMs: number): FailingPeriod {
    const ended = this.#endedIncident;
    const isRecurrence =
      ended !== undefined &&
      nowMs - ended.lastFailureAtMs <= RECURRENCE_MS &&
      !isTolerable(ended, tolerated);
    const pause = isRecurrence ? ended.after.total : 0;
    return {
      ...noCounts(),
      startedAtMs: nowMs,
      lastFailureAtMs: nowMs,
      after: noCounts(),
      isIncident: false,
      pause,
      // A fault that has returned twice must stay away for twice its usual pause.
      minSuccesses: 2 * Math.min(pause, ended?.pause ?? 0),
    };
  }

  #endIfRecovered(tolerated: number, nowMs: number): void {
    const period = this.#period;
    if (period === undefined) return;
    const quietMs = nowMs - period.lastFailureAtMs;
    const hasRecovered =
      period.failures >= MIN_FAILURES &&
      quietMs >= MIN_RECOVERY_MS &&
      missingSuccessesOf(period, tolerated) === 0;
    const isOver =
      hasRecovered ||
      quietMs > EVIDENCE_LIFETIME_MS ||
      isTolerable(period, tolerated) ||
      (period.isIncident && period.minSuccesses === 0 && this.#isRecentlyHealthy(tolerated, nowMs));
    if (isOver) this.end();
  }

  #isRecentlyHealthy(tolerated: number, nowMs: number): boolean {
    const recent = this.#recentCounts(nowMs);
    const isConclusive = recent.total * tolerated >= CONCLUSIVE_TOLERATED_FAILURES;
    return isConclusive && excessOf(recent, tolerated) <= -MIN_EXCESS_FAILURES;
  }

  #recentCounts(nowMs: number): FailureCounts {
    const sum = noCounts();
    for (const slice of this.#recent.slices(nowMs)) addCounts(sum, slice);
    return sum;
  }
}

function addCounts(sum: FailureCounts, { failures, total }: FailureCounts): void {
  sum.failures += failures;
  sum.total += total;
}

function excessOf({ failures, total }: FailureCounts, tolerated: number): number {
  return failures - tolerated * total;
}

/** Whether the share of failures from the start of the period until now is within the tolerated share. */
function isTolerable(period: FailingPeriod, tolerated: number): boolean {
  return excessOf(period, tolerated) + excessOf(period.after, tolerated) <= 0;
}

export function successesToRecover({ failures, total }: FailureCounts): number {
  const improbableRun = Math.log(FALSE_RECOVERY_PROBABILITY) / Math.log(1 - failures / total);
  return Math.max(MIN_SUCCESSES, Math.ceil(improbableRun));
}

function missingSuccessesOf(period: FailingPeriod, tolerated: number): number {
  const { failures, total } = period.after;
  // At a tolerated share of 5 %, each later failure cancels 20 requests.
  const successes = failures === 0 ? total : Math.max(0, total - failures / tolerated);
  const needed = Math.max(period.minSuccesses, successesToRecover(period));
  return Math.max(0, Math.ceil(needed - successes));
}
