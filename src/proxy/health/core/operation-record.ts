import { LONGEST_EJECTION_MS } from "../../../balancing/core/ejection-time.ts";
import { ENOUGH, LASTING_MOMENTS } from "./failure-run.ts";
import { type BackupResult, rejectionMs } from "./trial-schedule.ts";

/** An operation is not failing while at most this share of its requests fails. */
const TOLERATED_SHARE = 0.4;

/** A backup can save up this much credit with its successes. A success adds `TOLERATED_SHARE`, and a failure takes the rest of 1. */
const MAX_CREDIT = 2;

/** How long a slow response excuses later waits. */
const SLOW_MEMORY_MS = 20 * LONGEST_EJECTION_MS;

/**
 * How a request failed:
 * - `error`: with an error response or a reset.
 * - `unavailable`: with the status 503, which may only mean overload.
 * - `silence`: without a response, which may only mean overload too.
 */
export type OperationFailure = "error" | "unavailable" | "silence";

/** What one caller has seen of one operation, at the primaries and at their backup. */
export class OperationRecord {
  readonly isWrite: boolean;
  /** A client that the primaries have served; `undefined` if the operation has never worked. */
  servedClient: number | undefined;
  workedAtMs = Number.NEGATIVE_INFINITY;
  /** The failures that no success has refuted, the successes among them, and when the first of them began. */
  failures = 0;
  successes = 0;
  sinceMs = 0;
  latestFailure: OperationFailure = "error";
  /** Some of the clients that had these failures. */
  readonly clients = new Set<number>();
  #refusalsInARow = 0;
  #longestMs = 0;
  #longestAtMs = 0;
  #credit = 0;
  #rejections = 0;
  #retryAtMs = Number.NEGATIVE_INFINITY;

  constructor(isWrite: boolean) {
    this.isWrite = isWrite;
  }

  get isServedByBackup(): boolean {
    return this.#credit > 0;
  }

  /** If the primaries serve some of the requests, a single success at the backup may be luck. */
  get isBetterAtBackup(): boolean {
    return this.successes === 0 ? this.isServedByBackup : this.#credit > MAX_CREDIT / 2;
  }

  get isRejectedByBackup(): boolean {
    return this.#credit < 0;
  }

  /** Whether a request without a response after this time is unusual. */
  isOverdue(beganAtMs: number, nowMs: number): boolean {
    return beganAtMs > this.workedAtMs && nowMs - beganAtMs > 2 * this.#longestMs;
  }

  worked(tookMs: number, nowMs: number): void {
    this.workedAtMs = nowMs;
    if (tookMs > this.#longestMs || nowMs - this.#longestAtMs > SLOW_MEMORY_MS) {
      this.#longestMs = tookMs;
      this.#longestAtMs = nowMs;
    }
    if (this.failures === 0) return;
    this.successes += 1;
    const isTolerated = this.failures <= TOLERATED_SHARE * (this.failures + this.successes);
    if (isTolerated || this.latestFailure !== "error") this.#forgetFailures();
  }

  #forgetFailures(): void {
    this.failures = this.successes = 0;
    this.clients.clear();
  }

  failed(failure: OperationFailure, client: number, atMs: number): void {
    if (this.clients.size < ENOUGH.clients) this.clients.add(client);
    if (this.failures === 0) this.sinceMs = atMs;
    this.failures += 1;
    this.latestFailure = failure;
  }

  /** Forgets the failures, and what the backup has served, because it may be a standby again at the next move. */
  reset(): void {
    this.#forgetFailures();
    this.#credit = Math.min(0, this.#credit);
  }

  /** @param result `refused`: any other 4xx status, which counts once the backup has given several and nothing else */
  backupAnswered(result: BackupResult | "refused", nowMs: number): void {
    this.#refusalsInARow = result === "refused" ? this.#refusalsInARow + 1 : 0;
    if (result === "refused" && this.#refusalsInARow < LASTING_MOMENTS) return;
    if (result === "served") {
      this.#credit = Math.min(MAX_CREDIT, Math.max(0, this.#credit) + TOLERATED_SHARE);
      this.#rejections = 0;
      return;
    }
    if (result !== "failed" && this.isServedByBackup) return;
    this.#credit -= 1 - TOLERATED_SHARE;
    // Concurrent requests are one observation.
    if (this.#credit >= 0 || nowMs < this.#retryAtMs) return;
    // Asking again risks nothing only if the primaries fail every request.
    const isFree = this.failures > 1 && this.successes === 0;
    this.#retryAtMs = nowMs + (isFree ? rejectionMs(++this.#rejections) : LONGEST_EJECTION_MS);
  }

  /** A rejection expires, because a standby can be promoted. */
  mayAskBackup(nowMs: number): boolean {
    return !this.isRejectedByBackup || nowMs >= this.#retryAtMs;
  }
}
