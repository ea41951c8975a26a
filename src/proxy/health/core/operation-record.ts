import { LONGEST_EJECTION_MS } from "../../../balancing/core/ejection-time.ts";
import type { OperationFailure } from "./attempt-result.ts";
import { BackupRecord, TOLERATED_SHARE } from "./backup-record.ts";
import { ENOUGH } from "./failure-run.ts";
import { type FailureTotals, successesToRecover } from "./failure-totals.ts";
import { OperationPlaces } from "./operation-places.ts";

/** How long a slow response excuses later waits. */
const SLOW_MEMORY_MS = 20 * LONGEST_EJECTION_MS;

/** What one caller has seen of one operation, at the primaries and at their backup. */
export class OperationRecord implements FailureTotals {
  readonly name: string;
  readonly isWrite: boolean;
  /** A client that the primaries have served; `undefined` if the operation has never worked. */
  servedClient: number | undefined;
  workedAtMs = Number.NEGATIVE_INFINITY;
  failures = 0;
  successes = 0;
  sinceMs = 0;
  latestFailure: OperationFailure = "error";
  /** Some of the clients that had these failures. */
  readonly clients = new Set<number>();
  readonly atBackup = new BackupRecord();
  readonly places = new OperationPlaces();
  #owedSuccesses: number | undefined;
  /** The failures that only the recovery of another operation has ended. They count again if the next request fails. */
  #suspended: (FailureTotals & { readonly untilMs: number }) | undefined;
  #longestMs = 0;
  #longestAtMs = 0;

  constructor(name: string, isWrite: boolean) {
    this.name = name;
    this.isWrite = isWrite;
  }

  /** If the primaries serve some of the requests, a single success at the backup may be luck. */
  get isBetterAtBackup(): boolean {
    return this.successes === 0 ? this.atBackup.isServing : this.atBackup.isReliable;
  }

  /** Whether the primaries fail every request. */
  get isHopeless(): boolean {
    return this.failures > 1 && this.successes === 0;
  }

  /** Whether a request without a response after this time is unusual. */
  isOverdue(beganAtMs: number, nowMs: number): boolean {
    return beganAtMs > this.workedAtMs && nowMs - beganAtMs > 2 * this.#longestMs;
  }

  worked(tookMs: number, nowMs: number): void {
    this.workedAtMs = nowMs;
    this.#suspended = undefined;
    if (tookMs > this.#longestMs || nowMs - this.#longestAtMs > SLOW_MEMORY_MS) {
      this.#longestMs = tookMs;
      this.#longestAtMs = nowMs;
    }
    if (this.failures === 0) return;
    this.#owedSuccesses = (this.#owedSuccesses ?? successesToRecover(this)) - 1;
    this.successes += 1;
    const isTolerated = this.failures <= TOLERATED_SHARE * (this.failures + this.successes);
    if (isTolerated || this.#owedSuccesses <= 0 || this.latestFailure !== "error")
      this.#forgetFailures();
  }

  #forgetFailures(): void {
    this.failures = this.successes = 0;
    this.clients.clear();
  }

  failed(failure: OperationFailure, client: number, atMs: number): void {
    if (this.clients.size < ENOUGH.clients) this.clients.add(client);
    if (this.failures === 0) this.sinceMs = atMs;
    const former = this.#suspended;
    if (former !== undefined && atMs < former.untilMs && failure === "error")
      [this.failures, this.sinceMs] = [former.failures, former.sinceMs];
    this.#suspended = this.#owedSuccesses = undefined;
    this.failures += 1;
    this.latestFailure = failure;
  }

  /** Forgets the failures, and what the backup has served. */
  reset(nowMs: number): void {
    const { failures, successes, sinceMs } = this;
    if (this.isHopeless)
      this.#suspended = { failures, successes, sinceMs, untilMs: nowMs + LONGEST_EJECTION_MS };
    this.#forgetFailures();
    this.atBackup.moveEnded();
    this.places.moveEnded();
  }
}
