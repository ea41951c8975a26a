import type { FailureCause } from "../../../balancing/core/endpoint-health.ts";
import { MAX_CHANCE } from "../../../balancing/core/outlier-evidence.ts";
import type { Operation } from "./operations.ts";
import { SEVERAL, Tally } from "./tally.ts";

/** The failures of an endpoint, or of a whole priority, since its last response that was no failure. */
export class FailureRun extends Tally {
  readonly beganAtMs: number;
  /** The longest time that a client has waited in vain; 0 if none has. */
  longestWaitMs = 0;
  /** Whether the run is more than one page that may always have been broken. */
  isBroad: boolean;
  readonly #usualRate: number;
  readonly #operations = new Set<Operation>();
  readonly #keys = new Tally();
  #hasWrite = false;
  #errors: [failures: number, sinceMs: number] = [0, 0];

  /** @param usualRate the share of requests that failed before the run */
  constructor(beganAtMs: number, usualRate: number, hasAnythingWorked: boolean) {
    super();
    this.beganAtMs = beganAtMs;
    this.#usualRate = usualRate;
    this.isBroad = !hasAnythingWorked;
  }

  get why(): string {
    const seconds = (this.spanMs / 1_000).toFixed(1);
    return this.cause === "errors"
      ? `${this.failures} requests in a row failed within ${seconds} s`
      : `it has not responded for ${seconds} s`;
  }

  /** Errors and silence count apart, and an error ends a silence. */
  override add(cause: FailureCause, askedAtMs: number, nowMs: number): void {
    if (this.cause === "errors") this.#errors = [this.failures, this.sinceMs];
    if (cause === "errors") [this.failures, this.sinceMs] = this.#errors;
    else if (this.cause === "errors") [this.failures, this.sinceMs] = [0, askedAtMs];
    super.add(cause, askedAtMs, nowMs);
  }

  include(operation: Operation, client: number, key: number): void {
    if (this.#operations.size < SEVERAL) this.#operations.add(operation);
    this.addClient(client);
    this.#keys.addClient(key);
    this.#hasWrite ||= operation.isWrite;
    this.isBroad ||= operation.successes > 0 || this.#operations.size === SEVERAL;
  }

  /** Whether the run is evidence that such a request would fail. */
  covers(operation: Operation, client: number, key: number): boolean {
    const isPresumed = this.#operations.size === SEVERAL && (this.#hasWrite || !operation.isWrite);
    const isKnown = this.hasClient(client) && this.#keys.hasClient(key);
    return isKnown && (isPresumed || this.#operations.has(operation));
  }

  /** Whether the run justifies leaving a priority. @param peerRate the failure rate of equal instances */
  isProven(peerRate = 0): boolean {
    return this.isLasting(Math.max(this.#usualRate, peerRate), MAX_CHANCE.drastic, this.isBroad);
  }
}
