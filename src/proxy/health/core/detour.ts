import { LONGEST_EJECTION_MS } from "../../../balancing/core/ejection-time.ts";
import { trialBackoffMs } from "../../../balancing/core/endpoint-health.ts";
import type { EndpointLoad } from "../../../balancing/core/endpoint-load.ts";
import { type AttemptResult, MEANING_OF, type OperationFailure } from "./attempt-result.ts";
import type { BackupResult } from "./backup-record.ts";
import { ENOUGH, MOMENT_MS, PATIENCE_MS } from "./failure-run.ts";
import { keepsFailing, keepsHanging, successesToRecover, sumOf } from "./failure-totals.ts";
import { OperationRecord } from "./operation-record.ts";
import { isRead, type OutboundRequest, operationOfRequest } from "./request-kind.ts";
import { MAX_OPERATIONS, REQUESTS_PER_LATE_TRIAL, REQUESTS_PER_TRIAL } from "./trial-schedule.ts";

/** Keeps the evidence short when many operations fail. */
const MAX_NAMED = 3;

export interface WatchedAttempt {
  readonly load: EndpointLoad;
  /** See `clientOf`. */
  readonly client: number;
  readonly beganAtMs: number;
  readonly firstByteAtMs: number | undefined;
}

/**
 * Sends the operations that a backend's primaries keep failing to its backup. The primaries are not ejected, so the other
 * requests keep their policy and their sessions. Only a success of a failing operation refutes the evidence.
 */
export class Detour {
  #why = "";
  readonly #operations = new Map<string, OperationRecord>();
  /** The attempts at primaries that have not been counted, oldest first. */
  readonly #open = new Map<WatchedAttempt, OperationRecord>();
  /** Some of the clients whose failures no success has refuted. */
  #clients = new Set<number>();
  #isProven = false;
  /** The evidence lapses this long after the latest failure, because the failing operations may no longer be requested. */
  #holdMs = 0;
  #lapsesAtMs = 0;
  #failedAtMs = 0;
  #answeredAtMs = Number.NEGATIVE_INFINITY;
  /** When the backup last rejected a request, and when it began to serve them. */
  #rejectedAtMs = Number.NEGATIVE_INFINITY;
  #servedSinceMs: number | undefined;
  #successesInARow = 0;
  #successesToRecover = 0;
  #triedAtMs = 0;
  #readTriedAtMs = 0;
  #requestsSinceTrial = 0;
  #reviewAtMs = 0;
  #sampledAtMs = Number.NEGATIVE_INFINITY;

  get isProven(): boolean {
    return this.#isProven;
  }

  /** The evidence, for operators. */
  get why(): string {
    return this.movesAll
      ? `${this.#why}; the backup serves a write, so all requests follow`
      : this.#why;
  }

  /** Whether the backup has served a request during this move. */
  get hasServed(): boolean {
    return this.#servedSinceMs !== undefined;
  }

  /** Whether failing operations go to the backup. */
  get isActive(): boolean {
    return this.#isProven && this.#failing().some((one) => !one.atBackup.isRejecting);
  }

  /** Whether the backup has taken over a write. All requests then follow, because the backup may hold its own data. */
  get movesAll(): boolean {
    return (
      this.#isProven &&
      this.#isConfirmed &&
      this.#failing().some((one) => one.isWrite && one.isBetterAtBackup) &&
      !this.#isBackupReadOnly
    );
  }

  /** Whether the backup keeps rejecting a write that the primaries serve. */
  get #isBackupReadOnly(): boolean {
    return [...this.#operations.values()].some(
      (one) => one.isWrite && one.atBackup.keepsRejecting && !this.#isFailing(one),
    );
  }

  /** Whether the primaries have failed while the backup served. Otherwise, a shared dependency may have come back. */
  get #isConfirmed(): boolean {
    return this.#failedAtMs > (this.#servedSinceMs ?? Number.POSITIVE_INFINITY) - MOMENT_MS;
  }

  /**
   * Paths may contain names that never repeat, so the first reads of all paths count as one operation, as do the first writes.
   * @returns that operation, and the record that also learns of the request's success
   */
  operationOf(request: OutboundRequest): { operation: OperationRecord; own: OperationRecord } {
    const name = operationOfRequest(request);
    const known = this.#operations.get(name);
    if (known !== undefined) return { operation: known, own: known };
    const own = this.#add(name, !isRead(request));
    const unseen = own.isWrite ? "writes to new paths" : "reads of new paths";
    return { operation: this.#operations.get(unseen) ?? this.#add(unseen, own.isWrite), own };
  }

  #add(name: string, isWrite: boolean): OperationRecord {
    if (this.#operations.size === MAX_OPERATIONS) this.#forgetOne();
    const created = new OperationRecord(name, isWrite);
    this.#operations.set(name, created);
    return created;
  }

  /** Decides whether a request's first attempt goes to the backup. @param isRepeatable whether an error can be made up for */
  diverts(operation: OperationRecord, isRepeatable: boolean, nowMs: number): boolean {
    this.review(nowMs);
    if (!this.#isProven || !operation.atBackup.mayBeAsked(nowMs)) return false;
    if (!this.#isFailing(operation)) return this.movesAll;
    const isFree = isRepeatable && operation.latestFailure !== "silence";
    if (operation.atBackup.isRejecting && (isFree || this.#failedAtMs < this.#rejectedAtMs))
      return false;
    if (this.#takesTrial(isFree, nowMs)) return false;
    // A write that waits at the primaries may yet succeed, so only one at a time tests a backup that may reject it.
    return (
      !operation.isWrite ||
      operation.latestFailure !== "silence" ||
      operation.atBackup.admitsTest(nowMs)
    );
  }

  /** Whether a read that has just failed is repeated at the backup. A failure of one of several primaries is not enough. */
  repeats(operation: OperationRecord, primaries: number, nowMs: number): boolean {
    if (operation.failures === 0 || !operation.atBackup.mayBeAsked(nowMs)) return false;
    if (this.#isProven) return true;
    return operation.failures > 2 * (primaries - 1) && nowMs - operation.sinceMs >= MOMENT_MS;
  }

  /** Records an attempt at a primary. One `ended` must follow. */
  began(attempt: WatchedAttempt, operation: OperationRecord): void {
    this.#open.set(attempt, operation);
  }

  ended(attempt: WatchedAttempt, result: AttemptResult, nowMs: number): void {
    const operation = this.#open.get(attempt);
    if (operation === undefined) return;
    this.#open.delete(attempt);
    const failure = MEANING_OF[result].ofOperation;
    if (result === "rejected") this.#answeredAtMs = nowMs;
    if (result === "worked") this.#worked(attempt, operation, nowMs);
    else if (failure !== undefined) this.#failed(attempt, operation, failure, nowMs);
    // The attempt may have been a trial, and proves nothing.
    else if (operation.failures > 0) this.hastenTrial();
  }

  #worked(attempt: WatchedAttempt, operation: OperationRecord, nowMs: number): void {
    const { beganAtMs, firstByteAtMs = nowMs } = attempt;
    this.#answeredAtMs = Math.max(this.#answeredAtMs, firstByteAtMs);
    // A stream that ends now says nothing about failures that came after its first byte.
    if (operation.failures > 0 && firstByteAtMs < operation.sinceMs) return;
    if (operation.servedClient === undefined || nowMs - this.#sampledAtMs >= MOMENT_MS) {
      operation.servedClient = attempt.client;
      this.#sampledAtMs = nowMs;
    }
    operation.places.worked(attempt.load);
    const { failures } = operation;
    const isComparable = failures > 1;
    const wasOverload = operation.latestFailure !== "error";
    if (isComparable && this.#successesInARow++ === 0) this.#expectRecovery();
    operation.worked(firstByteAtMs - beganAtMs, nowMs);
    if (!isComparable && !this.#isProven) return;
    const hasRecovered =
      isComparable && (wasOverload || this.#successesInARow >= this.#successesToRecover);
    if (hasRecovered || this.#failing().every((one) => one.failures < 2)) this.#reset(nowMs);
    else if (failures > 0) this.hastenTrial();
    // The operations that have failed more often may be too rare to confirm the recovery.
    if (failures === 1) this.#lapsesAtMs = Math.min(this.#lapsesAtMs, nowMs + PATIENCE_MS);
  }

  #failed(
    attempt: WatchedAttempt,
    operation: OperationRecord,
    failure: OperationFailure,
    nowMs: number,
  ): void {
    const { client, beganAtMs } = attempt;
    if (failure === "silence" && !operation.isOverdue(beganAtMs, nowMs)) return;
    const atMs = failure === "silence" ? beganAtMs : nowMs;
    operation.failed(failure, client, atMs);
    operation.places.failed(attempt.load, failure, client, atMs, nowMs);
    if (!this.#isProven)
      this.#clients = new Set([...this.#operations.values()].flatMap((one) => [...one.clients]));
    this.#failedAtMs = nowMs;
    this.#successesInARow = 0;
    if (!this.#isProven) this.#weigh(nowMs);
    this.#lapsesAtMs = nowMs + this.#holdMs;
  }

  /** Makes the next request of a failing operation a trial. */
  hastenTrial(): void {
    this.#triedAtMs = Number.NEGATIVE_INFINITY;
  }

  backupAnswered(operation: OperationRecord, result: BackupResult, nowMs: number): void {
    const isNews = this.#servedSinceMs === undefined || operation.atBackup.isRejecting;
    operation.atBackup.answered(result, operation.isHopeless, nowMs);
    if (operation.atBackup.isRejecting) this.#rejectedAtMs = nowMs;
    if (result !== "served" || !isNews) return;
    this.#servedSinceMs = nowMs;
    if (!this.#isConfirmed) this.hastenTrial();
  }

  /** Counts a stream as a success, because it may not end for hours. An open request without a response may be a long poll. */
  review(nowMs: number): void {
    if (nowMs < this.#reviewAtMs) return;
    this.#reviewAtMs = nowMs + MOMENT_MS / 4;
    if (this.#isProven && nowMs > this.#lapsesAtMs) this.#reset(nowMs);
    for (const attempt of this.#open.keys()) {
      const { beganAtMs, firstByteAtMs } = attempt;
      if (nowMs - beganAtMs < MOMENT_MS) return;
      if (firstByteAtMs !== undefined && nowMs - firstByteAtMs >= MOMENT_MS)
        this.ended(attempt, "worked", nowMs);
    }
  }

  /** A page or a customer that has never worked may always have been broken, and says nothing about the primaries. */
  #isFailing({ failures, servedClient, isWrite }: OperationRecord): boolean {
    // A write takes all other requests along, so a stray error does not suffice.
    if (failures < (isWrite ? 2 : 1) || servedClient === undefined) return false;
    return this.#clients.size >= ENOUGH.clients || this.#clients.has(servedClient);
  }

  #failing(): OperationRecord[] {
    return [...this.#operations.values()].filter((one) => this.#isFailing(one));
  }

  #weigh(nowMs: number): void {
    const repeated = this.#failing().filter(({ failures }) => failures > 1);
    const silent = sumOf(repeated.filter((one) => one.latestFailure === "silence"));
    const errors = sumOf(repeated.filter((one) => one.latestFailure !== "silence"));
    const hangs = keepsHanging(silent, nowMs);
    if (!hangs && !keepsFailing(errors, nowMs)) return;
    const { sinceMs } = hangs ? silent : errors;
    // Primaries that serve nothing at all are ejected instead.
    if (this.#answeredAtMs < sinceMs + MOMENT_MS) return;
    const spanMs = nowMs - sinceMs;
    const names = repeated
      .sort((a, b) => Number(b.isWrite) - Number(a.isWrite))
      .map(({ name }) => name);
    const more = names.length > MAX_NAMED ? ` and ${names.length - MAX_NAMED} more` : "";
    const what = hangs ? "got no response" : "kept failing";
    this.#why = `${names.slice(0, MAX_NAMED).join(", ")}${more} ${what} at the primaries for ${(spanMs / 1_000).toFixed(1)} s`;
    this.#isProven = true;
    this.#holdMs = Math.max(2 * LONGEST_EJECTION_MS, spanMs);
    this.#triedAtMs = nowMs;
    this.#requestsSinceTrial = 0;
  }

  #expectRecovery(): void {
    const totals = sumOf([...this.#operations.values()]);
    const isClear = this.#isProven && totals.successes === 0;
    this.#successesToRecover = isClear ? 1 : successesToRecover(totals);
  }

  /** @param isFree whether the request is a read that is repeated after an error. Such trials have their own schedule. */
  #takesTrial(isFree: boolean, nowMs: number): boolean {
    const waitedMs = nowMs - this.#triedAtMs;
    const isHastened = waitedMs === Number.POSITIVE_INFINITY;
    if (isFree && !isHastened) {
      if (nowMs - this.#readTriedAtMs < MOMENT_MS) return false;
      this.#readTriedAtMs = nowMs;
      return true;
    }
    const requests = waitedMs >= LONGEST_EJECTION_MS ? REQUESTS_PER_LATE_TRIAL : REQUESTS_PER_TRIAL;
    const hasWaited = this.#requestsSinceTrial++ >= requests && waitedMs >= trialBackoffMs(0);
    if (!isHastened && !hasWaited) return false;
    this.#triedAtMs = nowMs;
    this.#requestsSinceTrial = 0;
    return true;
  }

  #reset(nowMs: number): void {
    this.#isProven = false;
    this.#successesInARow = 0;
    this.#servedSinceMs = undefined;
    for (const operation of this.#operations.values()) operation.reset(nowMs);
  }

  /** Forgets the operation whose latest success is oldest, but none that is failing if another one will do. */
  #forgetOne(): void {
    const rank = (one: OperationRecord): number =>
      this.#isFailing(one) ? Number.MAX_VALUE : one.workedAtMs;
    const [name] = [...this.#operations].reduce((a, b) => (rank(b[1]) < rank(a[1]) ? b : a));
    this.#operations.delete(name);
  }
}
