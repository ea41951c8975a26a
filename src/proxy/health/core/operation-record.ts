import { LONGEST_EJECTION_MS } from "../../../balancing/core/ejection-time.ts";
import type { OperationFailure } from "./attempt-result.ts";
import { BackupRecord, type BackupResult, TOLERATED_SHARE } from "./backup-record.ts";
import { ENOUGH } from "./failure-run.ts";

/** How long a slow response excuses later waits. */
const SLOW_MEMORY_MS = 20 * LONGEST_EJECTION_MS;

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
  readonly atBackup = new BackupRecord();
  #longestMs = 0;
  #longestAtMs = 0;

  constructor(isWrite: boolean) {
    this.isWrite = isWrite;
  }

  /** If the primaries serve some of the requests, a single success at the backup may be luck. */
  get isBetterAtBackup(): boolean {
    return this.successes === 0 ? this.atBackup.isServing : this.atBackup.isReliable;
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

  reset(): void {
    this.#forgetFailures();
    this.atBackup.moveEnded();
  }

  backupAnswered(result: BackupResult, nowMs: number): void {
    this.atBackup.answered(result, this.failures > 1 && this.successes === 0, nowMs);
  }
}
