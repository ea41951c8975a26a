import { LONGEST_EJECTION_MS } from "../../../balancing/core/ejection-time.ts";
import { AT_ONCE, trialBackoffMs } from "../../../balancing/core/endpoint-health.ts";
import type { EndpointLoad } from "../../../balancing/core/endpoint-load.ts";
import { OUTLIER_FAILURE_STREAK } from "../../../balancing/core/outlier-evidence.ts";
import type { AttemptOutcome } from "../../../shared/core/attempt-outcome.ts";
import { MOMENT_MS } from "./failure-run.ts";
import { isRead, type OutboundRequest } from "./request-kind.ts";

/** A trial may fail, so this many other requests come between two scheduled trials. */
export const REQUESTS_PER_TRIAL = 100;

/** This many suffice after the longest backoff. Without any, every request of a rare caller would be a trial. */
export const REQUESTS_PER_LATE_TRIAL = 4;

/** Among equal instances, an ejected one then gets one in this many of its usual turns, as a policy would give it. */
const TURNS_PER_LATE_TRIAL = 8;

/** Each further rejection keeps an operation away from the backup for this many times longer. */
const REJECTION_GROWTH = 4;

/** Limits the operations whose results are remembered. */
export const MAX_OPERATIONS = 64;

/** The statuses with which a standby may turn down a write. Other 4xx statuses concern the request or its client. */
const STANDBY_STATUSES: ReadonlySet<number> = new Set([403, 405, 409, 421, 423]);

/** The HTTP equivalent of FAILED_PRECONDITION, which is a gRPC standby's usual status. */
const GRPC_STANDBY_STATUS = 400;

export type BackupResult = "served" | "declined" | "failed";

/** @returns `undefined` if the attempt does not show whether the backup serves the request's operation */
export function backupResultOf(
  request: OutboundRequest,
  outcome: AttemptOutcome,
  status: number,
): BackupResult | undefined {
  if (outcome === "success") return "served";
  if (outcome === "failure") return "failed";
  const isOfStandby =
    STANDBY_STATUSES.has(status) || (request.traffic === "grpc" && status === GRPC_STANDBY_STATUS);
  return isOfStandby && !isRead(request) ? "declined" : undefined;
}

/** How long an operation stays away from a backup that has rejected it this many times. */
export function rejectionMs(count: number): number {
  return Math.min(MOMENT_MS * REJECTION_GROWTH ** (count - 1), LONGEST_EJECTION_MS);
}

interface BackupResults {
  readonly hasServed: boolean;
  /** The rejections that are still put down to chance. A backup earns this credit with a success. */
  readonly credit: number;
  readonly atMs: number;
}

/** Decides when a request may test an ejected endpoint of one service. */
export class TrialSchedule {
  #requests = 0;
  /** Whether the next trial need not wait for other requests. */
  #isWaived = true;
  #readAtMs = Number.NEGATIVE_INFINITY;
  /** Whether a backup has rejected a request since the last trial. */
  #owesTrial = false;
  readonly #atBackup = new Map<string, BackupResults>();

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
    const results = this.#atBackup.get(operation);
    if (results === undefined || results.credit >= 0) return false;
    return this.#owesTrial || nowMs - results.atMs < rejectionMs(-results.credit);
  }

  /** Like `isRejected`, but without the expiry. */
  wasRejected(operation: string): boolean {
    return (this.#atBackup.get(operation)?.credit ?? 0) < 0;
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
    const {
      credit: former = 0,
      atMs = nowMs,
      hasServed = false,
    } = this.#atBackup.get(operation) ?? {};
    if (result === "declined" && hasServed) return false;
    const isRejection = result !== "served";
    // Concurrent requests are one observation.
    if (isRejection && former < 0 && nowMs - atMs < MOMENT_MS) return false;
    const credit = isRejection ? former - 1 : OUTLIER_FAILURE_STREAK - 1;
    this.#owesTrial ||= credit < 0;
    this.#atBackup.delete(operation);
    this.#atBackup.set(operation, {
      hasServed: hasServed || !isRejection,
      credit,
      atMs: nowMs,
    });
    const [oldest = ""] = this.#atBackup.keys();
    if (this.#atBackup.size > MAX_OPERATIONS) this.#atBackup.delete(oldest);
    return former < 0 && !isRejection;
  }

  /** Forgets what the backup has served, because it may be a standby again at the next move. */
  ejectionsEnded(): void {
    this.waiveWait();
    for (const [operation, { hasServed }] of this.#atBackup)
      if (hasServed) this.#atBackup.delete(operation);
  }

  /** Spares the next trial the wait for other requests. */
  waiveWait(): void {
    this.#isWaived = true;
  }
}
