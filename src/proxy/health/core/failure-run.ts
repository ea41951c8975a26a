import type { FailureCause } from "../../../balancing/core/endpoint-health.ts";
import { isBeyondChance } from "../../../balancing/core/outlier-evidence.ts";
import type { RequestKind } from "./request-kind.ts";

/** Failures within this time count as one event, such as one page load. */
export const MOMENT_MS = 1_000;

export const LASTING_MOMENTS = 3;

/** This many errors need not last for `PATIENCE_MS`. Fewer may come from a single client that keeps retrying. */
export const MANY_ERRORS = 20;

/** Silence for this long is a failure. Most pauses are shorter, and a hung primary still loses its traffic within 10 s. */
export const PATIENCE_MS = 8_000;

/** No single slow or broken page explains trouble with this many different operations. */
export const SEVERAL_OPERATIONS = 3;

/** Once this many operations or clients have failed, the others are presumed to fail too. */
export const ENOUGH = { operations: 8, clients: 3 };

/** Counts the separate moments at which something failed. */
class Moments {
  count = 0;
  /** The requests that have gone unanswered. A fixed pool of clients sends them all at one moment, and then waits. */
  requests = 0;
  sinceMs = Number.POSITIVE_INFINITY;
  untilMs = Number.NEGATIVE_INFINITY;
  #countedAtMs = Number.NEGATIVE_INFINITY;

  get spanMs(): number {
    return Math.max(0, this.untilMs - this.sinceMs);
  }

  add(beganAtMs: number, nowMs: number): void {
    this.sinceMs = Math.min(this.sinceMs, beganAtMs);
    this.untilMs = nowMs;
    if (beganAtMs - this.#countedAtMs < MOMENT_MS) return;
    this.#countedAtMs = beganAtMs;
    this.count += 1;
  }
}

/** The failures of an endpoint, or of a whole priority, since its last success. */
export class FailureRun {
  readonly beganAtMs: number;
  /** The cause and the time of the latest failure. */
  cause: FailureCause = "errors";
  failedAtMs: number;
  /** The longest time that a client has waited in vain; 0 if none has. */
  longestWaitMs = 0;
  readonly #servedOperation: string | undefined;
  readonly #usualFailureRate: number;
  readonly #operations = new Set<string>();
  readonly #clients = new Set<number>();
  #hasWrite = false;
  #errorCount = 0;
  #errors = new Moments();
  #silence = new Moments();

  /**
   * @param servedOperation an operation that succeeded just before the run
   * @param usualFailureRate the share of requests that failed before the run
   */
  constructor(beganAtMs: number, servedOperation: string | undefined, usualFailureRate: number) {
    this.beganAtMs = this.failedAtMs = beganAtMs;
    this.#servedOperation = servedOperation;
    this.#usualFailureRate = usualFailureRate;
  }

  get spanMs(): number {
    return this.#moments.spanMs;
  }

  /** Whether the run affects something that used to work, rather than only a page that may always have been broken. */
  get #breaksWhatWorked(): boolean {
    const served = this.#servedOperation;
    return served === undefined || this.#hasOperation(served);
  }

  /** Whether the run is more than one broken page. @param servedEarlier another operation that used to work */
  isBroad(servedEarlier: string | undefined): boolean {
    if (servedEarlier !== undefined && this.#hasOperation(servedEarlier)) return true;
    return this.#breaksWhatWorked || this.#operations.size >= SEVERAL_OPERATIONS;
  }

  get evidence(): string {
    const seconds = (this.spanMs / 1_000).toFixed(1);
    return this.cause === "errors"
      ? `${this.#errorCount} requests in a row failed within ${seconds} s`
      : `it has not responded for ${seconds} s`;
  }

  get #moments(): Moments {
    return this.cause === "errors" ? this.#errors : this.#silence;
  }

  /** @param heardAtMs when a response last began, which ended any silence before it */
  add(cause: FailureCause, beganAtMs: number, heardAtMs: number, nowMs: number): void {
    this.cause = cause;
    this.failedAtMs = nowMs;
    if (heardAtMs > this.#silence.sinceMs) this.#silence = new Moments();
    if (cause !== "errors") return void this.#silence.add(Math.max(beganAtMs, heardAtMs), nowMs);
    this.#errorCount += 1;
    this.#errors.add(nowMs, nowMs);
  }

  /** Counts a request that ended without a response. @param openCount the unanswered requests, including this one */
  countUnanswered(waitedMs: number, openCount: number): void {
    this.longestWaitMs = Math.max(this.longestWaitMs, waitedMs);
    this.#silence.requests = Math.max(this.#silence.requests + 1, openCount);
  }

  include({ operation, client, isWrite }: RequestKind): void {
    if (this.#operations.size < ENOUGH.operations) this.#operations.add(operation);
    if (this.#clients.size < ENOUGH.clients) this.#clients.add(client);
    this.#hasWrite ||= isWrite;
  }

  includeAllOf(other: FailureRun): void {
    const isWrite = other.#hasWrite;
    for (const operation of other.#operations)
      for (const client of other.#clients) this.include({ operation, client, isWrite });
  }

  /** Whether the run is evidence that a request of this kind would fail. */
  covers({ operation, client, isWrite }: RequestKind): boolean {
    const hasClient = this.#clients.size === ENOUGH.clients || this.#clients.has(client);
    return hasClient && this.#hasOperation(operation) && (this.#hasWrite || !isWrite);
  }

  /** Whether the run justifies leaving a priority. @param peerFailureRate the failure rate of equal instances */
  isLasting(peerFailureRate: number): boolean {
    const { count, requests, spanMs } = this.#moments;
    if (Math.max(count, requests) < LASTING_MOMENTS) return false;
    if (this.cause !== "errors") return spanMs >= PATIENCE_MS;
    const isObvious = this.#breaksWhatWorked && this.#errorCount >= MANY_ERRORS;
    const rate = Math.max(this.#usualFailureRate, peerFailureRate);
    return (isObvious || spanMs >= PATIENCE_MS) && isBeyondChance(this.#errorCount, rate);
  }

  /** Discards the run's duration, because the instance has shown another sign of life. */
  interrupt(): void {
    this.#errors = new Moments();
    this.#silence = new Moments();
  }

  #hasOperation(operation: string): boolean {
    return this.#operations.size === ENOUGH.operations || this.#operations.has(operation);
  }
}
