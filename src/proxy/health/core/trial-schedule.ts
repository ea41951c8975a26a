import { LONGEST_EJECTION_MS } from "../../../balancing/core/ejection-time.ts";
import { AT_ONCE, trialBackoffMs } from "../../../balancing/core/endpoint-health.ts";
import type { EndpointLoad } from "../../../balancing/core/endpoint-load.ts";
import { BackupRecord, type BackupResult } from "./backup-record.ts";
import { MOMENT_MS } from "./failure-run.ts";

/** A trial may fail, so this many other requests come between two scheduled trials. */
export const REQUESTS_PER_TRIAL = 100;

/** This many suffice after the longest backoff. Without any, every request of a rare caller would be a trial. */
export const REQUESTS_PER_LATE_TRIAL = 4;

/** Among equal instances, an ejected one then gets one in this many of its usual turns, as a policy would give it. */
const TURNS_PER_LATE_TRIAL = 8;

/** Limits the operations whose results are remembered. */
export const MAX_OPERATIONS = 64;

/** Decides when a request may test an ejected endpoint of one service. */
export class TrialSchedule {
  #requests = 0;
  /** Whether the next trial need not wait for other requests. */
  #isWaived = true;
  #readAtMs = Number.NEGATIVE_INFINITY;
  /** Whether a backup has rejected a request since the last trial. */
  #owesTrial = false;
  readonly #atBackup = new Map<string, BackupRecord>();

  /**
   * @param isDisplaced whether the request would otherwise go to a worse place, which suspends the backoff
   * @param ejectedShare the share of the service's endpoints that are ejected
   */
  isDue(
    { health, inFlight, answeredInFlight }: EndpointLoad,
    isDisplaced: boolean,
    nowMs: number,
    ejectedShare = 1,
  ): boolean {
    const { untilMs, triedAtMs } = health;
    if (untilMs === undefined || untilMs === AT_ONCE) return untilMs === AT_ONCE;
    const waitedMs = nowMs - triedAtMs;
    const lateRequests = isDisplaced
      ? REQUESTS_PER_LATE_TRIAL
      : TURNS_PER_LATE_TRIAL / ejectedShare;
    // A request that is still open shows the end of a hang without risking another one.
    const isWatched = !isDisplaced && health.cause === "silence" && inFlight > answeredInFlight;
    if (!isWatched && waitedMs >= LONGEST_EJECTION_MS && this.#requests >= lateRequests)
      return true;
    const isTime = nowMs >= untilMs || (isDisplaced && waitedMs >= trialBackoffMs(0));
    return isTime && (this.#requests >= REQUESTS_PER_TRIAL || (this.#isWaived && !isWatched));
  }

  /** Whether a read may be a trial. An error then costs little, because the read is repeated elsewhere. */
  isReadDue({ health }: EndpointLoad, nowMs: number): boolean {
    const latestMs = Math.max(this.#readAtMs, health.sinceMs);
    return health.cause === "errors" && nowMs - latestMs >= MOMENT_MS;
  }

  /** Whether the backup rejects the operation, so that a trial loses nothing. This expires, as a backup can be promoted. */
  isRejected(operation: string, nowMs: number): boolean {
    const record = this.#atBackup.get(operation);
    return record?.isRejecting === true && (this.#owesTrial || !record.mayBeAsked(nowMs));
  }

  /** Like `isRejected`, but without the expiry. */
  wasRejected(operation: string): boolean {
    return this.#atBackup.get(operation)?.isRejecting === true;
  }

  countRequest(): void {
    this.#requests += 1;
  }

  trialBegan(isScheduled: boolean, isRead: boolean, nowMs: number): void {
    if (isScheduled) {
      this.#requests = 0;
      this.#isWaived = false;
    }
    if (isRead) this.#readAtMs = nowMs;
    this.#owesTrial = false;
  }

  /** @returns whether the backup has served an operation that it used to reject */
  backupAnswered(operation: string, result: BackupResult, nowMs: number): boolean {
    const record = this.#atBackup.get(operation) ?? new BackupRecord();
    const wasRejecting = record.isRejecting;
    this.#owesTrial = record.answered(result, true, nowMs) || this.#owesTrial;
    this.#atBackup.delete(operation);
    this.#atBackup.set(operation, record);
    const [oldest = ""] = this.#atBackup.keys();
    if (this.#atBackup.size > MAX_OPERATIONS) this.#atBackup.delete(oldest);
    return wasRejecting && !record.isRejecting;
  }

  ejectionsEnded(): void {
    this.waiveWait();
    for (const record of this.#atBackup.values()) record.moveEnded();
  }

  /** Spares the next trial the wait for other requests. */
  waiveWait(): void {
    this.#isWaived = true;
  }
}
