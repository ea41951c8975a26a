import type { AttemptOutcome } from "../model/attempt-outcome.ts";
import { type EndpointLoad, LONGEST_RESPONSE_MS } from "./endpoint-load.ts";
import { beyond, FEW_SAMPLES, MAX_DEVIATION, Mean } from "./mean.ts";
import { weightOf } from "./weights.ts";

/** How many of an endpoint's turns its scores go back. */
const TURNS = 32;

/** What is usual goes back one round of visits, and at least so many. If it lagged, all would seem to differ from it. */
const MIN_VISITS = 6;

/** How many responses the success rate goes back. */
const OUTCOMES = 20;

/** Added to each time: differences of a few milliseconds are the network's. */
const NETWORK_MS = 3;

/** Logarithms of times, and error rates, that differ by less are equal. */
const TIME_TOLERANCE = 0.1;
const ERROR_TOLERANCE = 0.03;

/** Standard errors by which an endpoint differs likely, and certainly. */
const LIKELY = 0.5;
const CERTAIN = 2.5;

/** An endpoint that takes twice as long has an eighth of its weight: it makes the tail long before it is full. */
const SLOWNESS_POWER = 3;

/** Each slow response takes at most three quarters of the weight, so that the next one can still refute it. */
const MIN_SPEED_PER_SAMPLE = 0.25;

/** A longer row of errors costs weight until the next success; at most so much that this comes soon after a recovery. */
const HARMLESS_ROW = 3;
const MIN_ROW_FACTOR = 1 / 8;

/** Keeps a ratio of success rates finite. */
const MIN_SUCCESSES = 0.02;

/**
 * Scores the endpoints of one service against each other: by their times to the first byte, and apart from that by their
 * errors. Only what chance does not explain counts. Evidence ages by requests rather than by time, so the same constants fit a
 * request a minute and thousands a second, and an endpoint that is avoided is tried again as its evidence thins out.
 * The constants come from simulation; see docs/reference/balancing.md.
 */
export class Scorekeeper {
  #candidates: readonly EndpointLoad[] = [];
  #meanWeight = 1;
  #visited = 0;
  /** Each candidate counts the same here: by requests, one that fails at once would be what is usual. */
  readonly #usualLogTime = new Mean();
  readonly #usualErrors = new Mean();
  /** Of one endpoint's `logTimes`. Wide at first, since a few responses cannot show that all are alike. */
  readonly #variance = new Mean(1, 2);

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

  /** @param firstByteMs for an attempt without a response, how long it lasted */
  ended(load: EndpointLoad, outcome: AttemptOutcome, firstByteMs: number, nowMs: number): void {
    // An attempt without a result would have taken at least this long. If it ended quickly, its time says nothing.
    if (outcome === "success" || this.#isSlow(load, outcome, firstByteMs)) {
      this.#addTime(load, firstByteMs, nowMs);
    }
    if (outcome === "cancelled") {
      load.unanswered = Math.min(load.unanswered, load.inFlight);
    } else {
      load.unanswered = 0;
      load.failuresInARow = outcome === "failure" ? load.failuresInARow + 1 : 0;
      if (outcome === "failure") load.failedAtMs = nowMs;
      load.successRate += ((outcome === "failure" ? 0 : 1) - load.successRate) / OUTCOMES;
      load.errorsInARow = outcome === "success" ? 0 : load.errorsInARow + 1;
      load.errors.add(outcome === "success" ? 0 : 1, TURNS);
      this.#visitNext();
    }
    this.#score(load);
  }

  #isSlow({ logTimes }: EndpointLoad, outcome: AttemptOutcome, ms: number): boolean {
    const usual = logTimes.count > 0 ? logTimes : this.#usualLogTime;
    if (usual.count === 0) return outcome === "cancelled";
    return Math.log(ms + NETWORK_MS) > usual.value;
  }

  #addTime(load: EndpointLoad, ms: number, nowMs: number): void {
    if (ms > LONGEST_RESPONSE_MS) return;
    const { logTimes } = load;
    const usual = logTimes.count >= 1 ? logTimes : this.#usualLogTime;
    let logTime = Math.log(ms + NETWORK_MS);
    if (usual.count > 0) {
      const deviation = Math.min(MAX_DEVIATION, Math.abs(logTime - usual.value));
      this.#variance.add(deviation * deviation, 4 * TURNS);
      const mostDeviation = TIME_TOLERANCE + 3 * Math.sqrt(this.#variance.value);
      logTime = Math.min(logTime, usual.value + mostDeviation);
    }
    logTimes.add(logTime, TURNS);
    load.ewmaMs += (ms - load.ewmaMs) / logTimes.count;
    load.ewmaAtMs = nowMs;
  }

  /** Each response ages one candidate, so that each is aged by its turns once in a round, in O(1). */
  #visitNext(): void {
    const candidates = this.#candidates;
    this.#visited = this.#visited + 1 < candidates.length ? this.#visited + 1 : 0;
    const load = candidates[this.#visited];
    if (load === undefined) return;
    const { logTimes, errors } = load;
    const window = Math.max(MIN_VISITS, candidates.length);
    // One slow response must not make all others seem fast.
    const weight = Math.min(1, logTimes.count / FEW_SAMPLES);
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
      load.likelySpeed = speedOf(beyond(slower, TIME_TOLERANCE + LIKELY * error), logTimes.count);
      load.speed = speedOf(beyond(slower, 2 * TIME_TOLERANCE + CERTAIN * error), logTimes.count);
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
    // One error proves nothing, however rare errors are.
    const one = 1 / errors.count;
    const more = beyond(excess, ERROR_TOLERANCE + Math.max(one, CERTAIN * error));
    load.reliability = more === 0 ? 1 : (1 - more / (1 - usual + MIN_SUCCESSES)) ** 3;
    const isUnusual = excess > 0 || errors.value === 1;
    load.isFailing =
      excess > ERROR_TOLERANCE + Math.max(one, error) || (load.errorsInARow > 0 && isUnusual);
    if (!isUnusual || load.errorsInARow <= HARMLESS_ROW) return;
    load.reliability *= Math.max(MIN_ROW_FACTOR, HARMLESS_ROW / load.errorsInARow);
  }
}

function speedOf(slower: number, samples: number): number {
  // Most endpoints are within the tolerance, and powers are expensive.
  if (slower === 0) return 1;
  return Math.max(MIN_SPEED_PER_SAMPLE ** samples, Math.exp(-SLOWNESS_POWER * slower));
}
