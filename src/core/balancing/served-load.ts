import type { AttemptOutcome } from "../model/attempt-outcome.ts";
import { LONGEST_RESPONSE_MS } from "./endpoint-load.ts";
import type { ServedReport } from "./load-report.ts";
import { LogTimeMean } from "./mean.ts";

/** How many responses the averages go back. */
const RESPONSES = 30;

/**
 * A report is a little old when it is used, so a part of it is the average of the last moments. Source: the simulation,
 * where it takes 2 to 4 % off the p99 of servers of unequal speed.
 */
const RECENT_SHARE = 0.25;
const RECENT_MS = 100;

/** The rates cover this time at least, and twice as much at most. */
const RATE_WINDOW_MS = 5_000;

/** One request in the first millisecond is not a thousand a second. */
const MIN_RATE_MS = 1_000;

/** Fewer say too little about the time that a request takes. */
const MIN_RESPONSES = 4;

/** A request that the instance serves, as it was when it came. */
export interface ServedRequest {
  readonly startedAtMs: number;
  readonly load: number;
}

/** What was served until a time. */
interface Totals {
  readonly atMs: number;
  readonly load: number;
  readonly requests: number;
  readonly failures: number;
}

/** What one instance serves for all clients, measured beside it. */
export class ServedLoad {
  #inFlight = 0;
  #recentInFlight = 0;
  /** Requests in flight x milliseconds: differences give the average during a request. */
  #load = 0;
  #changedAtMs: number;
  readonly #logIdleMs = new LogTimeMean();
  #errorRate = 0;
  #requests = 0;
  #failures = 0;
  /** The rates count from here. */
  #since: Totals;
  #nextSince: Totals;

  constructor(nowMs: number) {
    this.#changedAtMs = nowMs;
    this.#since = { atMs: nowMs, load: 0, requests: 0, failures: 0 };
    this.#nextSince = this.#since;
  }

  /** Exactly one `end` must follow. */
  begin(nowMs: number): ServedRequest {
    this.#advance(nowMs);
    this.#inFlight += 1;
    return { startedAtMs: nowMs, load: this.#load };
  }

  end({ startedAtMs, load }: ServedRequest, outcome: AttemptOutcome, nowMs: number): void {
    this.#advance(nowMs);
    this.#inFlight -= 1;
    const tookMs = nowMs - startedAtMs;
    // A stream that waits for events says nothing about how long requests take.
    if (outcome === "cancelled" || tookMs > LONGEST_RESPONSE_MS) return;
    const failed = outcome === "success" ? 0 : 1;
    this.#requests += 1;
    this.#failures += failed;
    this.#errorRate += (failed - this.#errorRate) / RESPONSES;
    if (failed === 1 || tookMs <= 0) return;
    const meanInFlight = (this.#load - load) / tookMs;
    this.#logIdleMs.add(Math.log(tookMs / Math.max(1, meanInFlight)), RESPONSES);
  }

  /**
   * @param answering how the response that carries the report turned out; its request has not ended yet. The rates count it:
   * gRPC's libraries give no weight to an instance with a rate of 0, and far too much to one whose quick failure is not told.
   */
  report(nowMs: number, answering?: AttemptOutcome): ServedReport {
    this.#advance(nowMs);
    const now = this.#inFlight - (answering === undefined ? 0 : 1);
    const failing = answering === "failure" || answering === "client_error" ? 1 : 0;
    const ending = answering === "success" ? 1 : failing;
    const { atMs, load, requests, failures } = this.#since;
    const ms = Math.max(MIN_RATE_MS, nowMs - atMs);
    return {
      inFlight: now + (this.#recentInFlight - now) * RECENT_SHARE,
      idleMs: this.#logIdleMs.count < MIN_RESPONSES ? 0 : Math.exp(this.#logIdleMs.value),
      errorRate: this.#errorRate,
      meanInFlight: (this.#load - load) / ms,
      requestsPerSecond: ((this.#requests + ending - requests) * 1_000) / ms,
      failuresPerSecond: ((this.#failures + failing - failures) * 1_000) / ms,
    };
  }

  #advance(nowMs: number): void {
    const elapsedMs = nowMs - this.#changedAtMs;
    if (elapsedMs <= 0) return;
    this.#load += this.#inFlight * elapsedMs;
    const changed = 1 - Math.exp(-elapsedMs / RECENT_MS);
    this.#recentInFlight += (this.#inFlight - this.#recentInFlight) * changed;
    this.#changedAtMs = nowMs;
    if (nowMs - this.#nextSince.atMs < RATE_WINDOW_MS) return;
    this.#since = this.#nextSince;
    this.#nextSince = {
      atMs: nowMs,
      load: this.#load,
      requests: this.#requests,
      failures: this.#failures,
    };
  }
}
