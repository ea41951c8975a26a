import { LONGEST_EJECTION_MS } from "../../../balancing/core/ejection-time.ts";
import { type AttemptResult, MEANING_OF } from "./attempt-result.ts";
import { LASTING_MOMENTS, MOMENT_MS, PATIENCE_MS } from "./failure-run.ts";
import { isRead, type OutboundRequest } from "./request-kind.ts";

/** An operation is not failing, at the primaries or at a backup, while at most this share of its requests fails. */
export const TOLERATED_SHARE = 0.4;

/** A backup can save up this much credit with its successes. A success adds `TOLERATED_SHARE`, and a failure takes the rest of 1. */
const MAX_CREDIT = 2;

/** Each further rejection keeps an operation away from the backup for this many times longer. */
const REJECTION_GROWTH = 4;

/** The statuses with which a standby may turn down a write. Other 4xx statuses concern the request or its client. */
const STANDBY_STATUSES: ReadonlySet<number> = new Set([403, 405, 409, 421, 423]);

/** The HTTP equivalent of FAILED_PRECONDITION, which is a gRPC standby's usual status. */
const GRPC_STANDBY_STATUS = 400;

/** `declined`: a write got the status of a standby. `refused`: any other 4xx status. */
export type BackupResult = "served" | "declined" | "refused" | "failed";

/** @returns `undefined` if the attempt does not show whether the backup serves the request's operation */
export function backupResultOf(
  request: OutboundRequest,
  result: AttemptResult,
  status: number,
  tookMs: number,
): BackupResult | undefined {
  if (result === "worked") return "served";
  // A read that its client has abandoned may be a long poll.
  if (result === "abandoned") return tookMs >= MOMENT_MS && !isRead(request) ? "failed" : undefined;
  if (result !== "rejected") {
    const { score, ofInstance } = MEANING_OF[result];
    return score === "cancelled" && ofInstance === undefined ? undefined : "failed";
  }
  const isOfStandby =
    STANDBY_STATUSES.has(status) || (request.traffic === "grpc" && status === GRPC_STANDBY_STATUS);
  return isOfStandby && !isRead(request) ? "declined" : "refused";
}

/** Decides whether a backup is of any use for one operation. */
export class BackupRecord {
  #credit = 0;
  #refusalsInARow = 0;
  #rejections = 0;
  #retryAtMs = Number.NEGATIVE_INFINITY;
  #testedAtMs = Number.NEGATIVE_INFINITY;

  get isServing(): boolean {
    return this.#credit > 0;
  }

  /** Whether the backup has served more requests than luck explains. */
  get isReliable(): boolean {
    return this.#credit > MAX_CREDIT / 2;
  }

  get isRejecting(): boolean {
    return this.#credit < 0;
  }

  get keepsRejecting(): boolean {
    return this.#credit < -1;
  }

  /** A rejection expires, because a standby can be promoted. */
  mayBeAsked(nowMs: number): boolean {
    return !this.isRejecting || nowMs >= this.#retryAtMs;
  }

  /** Admits all requests once the backup serves them, and until then one for each lasting silence. */
  admitsTest(nowMs: number): boolean {
    if (this.isServing) return true;
    if (nowMs - this.#testedAtMs < PATIENCE_MS) return false;
    this.#testedAtMs = nowMs;
    return true;
  }

  /**
   * @param isOnlyHope whether the primaries fail every such request, so that asking again soon risks nothing
   * @returns whether the result is a new rejection
   */
  answered(result: BackupResult, isOnlyHope: boolean, nowMs: number): boolean {
    this.#testedAtMs = Number.NEGATIVE_INFINITY;
    this.#refusalsInARow = result === "refused" ? this.#refusalsInARow + 1 : 0;
    if (result === "refused" && this.#refusalsInARow < LASTING_MOMENTS) return false;
    if (result === "served") {
      this.#credit = Math.min(MAX_CREDIT, Math.max(0, this.#credit) + TOLERATED_SHARE);
      this.#rejections = 0;
      return false;
    }
    if (result !== "failed" && this.isServing) return false;
    this.#credit -= 1 - TOLERATED_SHARE;
    // Concurrent requests are one observation.
    if (this.#credit >= 0 || nowMs < this.#retryAtMs) return false;
    const soonMs = isOnlyHope
      ? MOMENT_MS * REJECTION_GROWTH ** this.#rejections++
      : Number.POSITIVE_INFINITY;
    this.#retryAtMs = nowMs + Math.min(soonMs, LONGEST_EJECTION_MS);
    return true;
  }

  /** Forgets what the backup has served, because it may be a standby again at the next move. */
  moveEnded(): void {
    this.#credit = Math.min(0, this.#credit);
  }
}
