import type { AttemptOutcome } from "../../shared/core/attempt-outcome.ts";
import { type EndpointLoad, MAX_MEASURED_MS } from "./endpoint-load.ts";
import {
  excessOverTolerance,
  MAX_LOG_DEVIATION,
  MIN_STABLE_SAMPLES,
  MovingAverage,
} from "./mean.ts";
import { weightOf } from "./weights.ts";

/** The averaging window of an endpoint's scores, counted in the requests that round robin would give the endpoint. */
const TURNS = 32;

/**
 * The service-wide averages span one sample per endpoint, but at least this many. A longer window would lag, and make
 * every endpoint seem to deviate.
 */
const MIN_VISITS = 6;

/** The window of the success rate, in responses. */
const OUTCOMES = 20;

/** Added to each response time, so that a few milliseconds of network jitter do not count. */
const NETWORK_MS = 3;

/** Differences in log response time and in error rate are ignored up to these tolerances. */
const TIME_TOLERANCE = 0.1;
const ERROR_TOLERANCE = 0.03;

/** How many standard errors make a difference likely, and how many make it certain. */
const LIKELY = 0.5;
const CERTAIN = 2.5;

/** Twice the response time gives an eighth of the weight, as a slow endpoint raises tail latency before it saturates. */
const SLOWNESS_POWER = 3;

/**
 * After one slow response, an endpoint keeps at least this share of its weight, so that it still gets requests to
 * recover.
 */
const MIN_SPEED_PER_SAMPLE = 0.25;

/**
 * More consecutive errors than this reduce an endpoint's weight until its next success. The factor is at least 1/8, so
 * that a recovery shows soon.
 */
const HARMLESS_ROW = 3;
const MIN_ROW_FACTOR = 1 / 8;

/** The lower bound of a success rate, so that the ratio of two success rates is finite. */
const MIN_SUCCESSES = 0.02;

/**
 * Compares the endpoints of one service, by time to first byte and separately by errors. Only statistically significant
 * differences count. Samples age with the number of requests, not with time, so the constants suit any request rate. An
 * avoided endpoint is tried again as its samples decay.
 * The constants come from simulation; see docs/reference/balancing.md.
 */
export class EndpointScorer {
  #candidates: readonly EndpointLoad[] = [];
  #meanWeight = 1;
  #visited = 0;
  /** Averages over endpoints. An average over requests would be dominated by an endpoint that fails fast. */
  readonly #usualLogTime = new MovingAverage();
  readonly #usualErrors = new MovingAverage();
  /** The variance of an endpoint's log response times. Starts high, since few responses cannot prove a low variance. */
  readonly #variance = new MovingAverage(1, 2);

  update(candidates: readonly EndpointLoad[]): void {
    this.#candidates = candidates;
    const weight = candidates.reduce((sum, load) => sum + weightOf(load), 0);
    this.#meanWeight = weight / candidates.length;
  }

  began(load: EndpointLoad): void {
    load.unanswered += 1;
    if (load.takenFrom === undefined) return;
    load.takenFrom.owedTurns += 1;
    load.owedTurns -= 1;
    load.takenFrom = undefined;
  }

  /** @param firstByteMs the time to first byte, or the attempt's duration if there was no response */
  ended(load: EndpointLoad, outcome: AttemptOutcome, firstByteMs: number, nowMs: number): void {
    // An unsuccessful attempt's duration is only a lower bound of the response time, so it counts only if it is slower
    // than usual.
    if (outcome === "success" || this.#isSlow(load, outcome, firstByteMs)) {
      this.#addTime(load, firstByteMs, nowMs);
    }
    if (outcome === "cancelled") {
      load.unanswered = Math.min(load.unanswered, load.inFlight);
    } else {
      load.unanswered = 0;
      if (outcome === "success" && isInErrorRow(load)) this.#endSharedOutage();
      if (outcome === "failure") {
        load.failuresInARow += 1;
        load.failedAtMs = nowMs;
      } else load.endFailureRow();
      load.successRate += ((outcome === "failure" ? 0 : 1) - load.successRate) / OUTCOMES;
      load.errorsInARow = outcome === "success" ? 0 : load.errorsInARow + 1;
      load.errors.add(outcome === "success" ? 0 : 1, TURNS);
      this.#visitNext();
    }
    this.#score(load);
  }

  /**
   * Reduces an endpoint's samples to the weight of one, when its ejection ends. Samples do not age during an
   * ejection, so the scores from the outage would keep requests away.
   */
  discountOutage(load: EndpointLoad): void {
    load.logTimes.count = Math.min(1, load.logTimes.count);
    load.errors.count = Math.min(1, load.errors.count);
    load.errorsInARow = Math.min(HARMLESS_ROW, load.errorsInARow);
    this.#score(load);
  }

  /** Errors that all endpoints had say nothing about one of them. Otherwise the first to succeed would keep all requests. */
  #endSharedOutage(): void {
    if (this.#candidates.every(isInErrorRow))
      for (const one of this.#candidates) this.discountOutage(one);
  }

  #isSlow({ logTimes }: EndpointLoad, outcome: AttemptOutcome, ms: number): boolean {
    const usual = logTimes.count > 0 ? logTimes : this.#usualLogTime;
    if (usual.count === 0) return outcome === "cancelled";
    return Math.log(ms + NETWORK_MS) > usual.value;
  }

  #addTime(load: EndpointLoad, ms: number, nowMs: number): void {
    if (ms > MAX_MEASURED_MS) return;
    const { logTimes } = load;
    const usual = logTimes.count >= 1 ? logTimes : this.#usualLogTime;
    let logTime = Math.log(ms + NETWORK_MS);
    if (usual.count > 0) {
      const deviation = Math.min(MAX_LOG_DEVIATION, Math.abs(logTime - usual.value));
      this.#variance.add(deviation * deviation, 4 * TURNS);
      const mostDeviation = TIME_TOLERANCE + 3 * Math.sqrt(this.#variance.value);
      logTime = Math.min(logTime, usual.value + mostDeviation);
    }
    logTimes.add(logTime, TURNS);
    load.ewmaMs += (ms - load.ewmaMs) / logTimes.count;
    load.ewmaAtMs = nowMs;
  }

  /** Ages the samples of the next candidate. Each response ages only one candidate, which keeps the cost O(1). */
  #visitNext(): void {
    const candidates = this.#candidates;
    this.#visited = this.#visited + 1 < candidates.length ? this.#visited + 1 : 0;
    const load = candidates[this.#visited];
    if (load === undefined) return;
    const { logTimes, errors } = load;
    const window = Math.max(MIN_VISITS, candidates.length);
    // Down-weight endpoints with few samples, so that one slow response does not make all other endpoints seem fast.
    const weight = Math.min(1, logTimes.count / MIN_STABLE_SAMPLES);
    if (weight > 0) this.#usualLogTime.add(logTimes.value, window, weight);
    if (errors.count > 0) this.#usualErrors.add(errors.value, window);
    const kept = TURNS / (TURNS + weightOf(load) / this.#meanWeight);
    logTimes.count *= kept;
    errors.count *= kept;
    load.owedTurns *= kept;
    this.#score(load);
  }

  #score(load: EndpointLoad): void {
    const { logTimes, errors } = load;
    if (logTimes.count > 0 && this.#usualLogTime.count > 0) {
      const slower = logTimes.value - this.#usualLogTime.value;
      const error = Math.sqrt(this.#variance.value / logTimes.count);
      load.likelySpeed = speedOf(
        excessOverTolerance(slower, TIME_TOLERANCE + LIKELY * error),
        logTimes.count,
      );
      load.speed = speedOf(
        excessOverTolerance(slower, 2 * TIME_TOLERANCE + CERTAIN * error),
        logTimes.count,
      );
    }
    if (errors.count === 0) return;
    const usual = this.#usualErrors.value;
    if (usual === 0 && errors.value === 0) {
      load.reliability = 1;
      load.isFailing = false;
      return;
    }
    const excess = errors.value - usual;
    const error = Math.sqrt((usual * (1 - usual)) / errors.count);
    // Always tolerate a single error, however rare errors are.
    const one = 1 / errors.count;
    const more = excessOverTolerance(excess, ERROR_TOLERANCE + Math.max(one, CERTAIN * error));
    load.reliability = more === 0 ? 1 : (1 - more / (1 - usual + MIN_SUCCESSES)) ** 3;
    const isUnusual = excess > 0 || errors.value === 1;
    load.isFailing =
      excess > ERROR_TOLERANCE + Math.max(one, error) || (load.errorsInARow > 0 && isUnusual);
    if (!isUnusual || load.errorsInARow <= HARMLESS_ROW) return;
    load.reliability *= Math.max(MIN_ROW_FACTOR, HARMLESS_ROW / load.errorsInARow);
  }
}

function isInErrorRow({ errorsInARow }: EndpointLoad): boolean {
  return errorsInARow >= HARMLESS_ROW;
}

function speedOf(slower: number, samples: number): number {
  // Skips the expensive exponentiation in the common case that the endpoint is within the tolerance.
  if (slower === 0) return 1;
  return Math.max(MIN_SPEED_PER_SAMPLE ** samples, Math.exp(-SLOWNESS_POWER * slower));
}
