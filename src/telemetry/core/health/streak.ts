import { ALARM_WINDOW_MS } from "../stats-windows.ts";
import { successesToRecover } from "./failure-evidence.ts";

/** Counts are halved above this total, at most this often, so that they describe the latest requests at any rate. */
const MAX_TOTAL = 200;
const HALVING_MS = 5_000;

/** Below this share, bad requests are background noise, and the next one starts a new streak. */
const NOISE_SHARE = 0.02;

/** The time in which every caller reports, so that one caller's successes cannot end another caller's streak. */
const MIN_RECOVERY_MS = 5_000;

/** Good requests that are assumed in addition, so that one bad request does not count as a failure rate of 100 %. */
const ASSUMED_SUCCESSES = 4;

/** Timeouts end in batches. If no request succeeds between two of them, this much of the pause counts as bad too. */
const MAX_BRIDGED_SECONDS = 2;

/** If every request goes badly for this long, a new fault has begun, and earlier scattered failures must not dilute it. */
const OUTAGE = { minRequests: 10, minMs: 10_000 };

const WEIGHT_HALF_LIFE_MS = 20_000;

/** The latest requests of one part of the traffic. While `bad` is above 0, the counts start at the first bad request. */
export interface Streak {
  readonly bad: number;
  readonly total: number;
  /** The number of different seconds with bad requests, which tells a lasting fault from one pause. */
  readonly badSeconds: number;
  readonly sinceFirstMs: number;
  readonly sinceLastMs: number;
  /** The number of bad requests, of which older ones count less. The weights of all streaks are comparable. */
  readonly weight: number;
}

export const NO_STREAK: Streak = {
  bad: 0,
  total: 0,
  badSeconds: 0,
  sinceFirstMs: 0,
  sinceLastMs: 0,
  weight: 0,
};

export class StreakCounter {
  #bad = 0;
  #total = 0;
  #badSeconds = 0;
  #goodRun = 0;
  #badRun = 0;
  #badRunAtMs = 0;
  #weight = 0;
  #firstAtMs = 0;
  #lastAtMs = Number.NEGATIVE_INFINITY;
  #halvedAtMs = Number.NEGATIVE_INFINITY;

  /** @param seconds the time that the counts cover. The bad requests are taken to be spread over it. */
  add(bad: number, total: number, nowMs: number, seconds: number = 1): void {
    if (bad > 0) this.#addBad(bad, Math.min(Math.ceil(bad), seconds), nowMs);
    else this.#goodRun += total;
    this.#total += Math.max(bad, total);
    if (bad < total) this.#badRun = 0;
    else if (bad > 0) this.#extendBadRun(bad, nowMs);
    if (this.#bad > 0 && this.#isOver(nowMs)) this.#bad = 0;
    if (this.#total <= MAX_TOTAL || nowMs - this.#halvedAtMs < HALVING_MS) return;
    this.#halvedAtMs = nowMs;
    this.#bad /= 2;
    this.#total /= 2;
  }

  read(nowMs: number): Streak {
    const weight = this.#weightAt(nowMs);
    if (!this.isOpen(nowMs)) return { ...NO_STREAK, total: this.#total, weight };
    return {
      bad: this.#bad,
      total: this.#total,
      badSeconds: this.#badSeconds,
      sinceFirstMs: nowMs - this.#firstAtMs,
      sinceLastMs: nowMs - this.#lastAtMs,
      weight,
    };
  }

  #addBad(bad: number, badSeconds: number, nowMs: number): void {
    if (!this.isOpen(nowMs)) {
      [this.#bad, this.#total, this.#badSeconds, this.#badRun] = [0, 0, 0, 0];
      this.#firstAtMs = nowMs;
    }
    const seconds = Math.max(0, Math.floor(nowMs / 1_000) - Math.floor(this.#lastAtMs / 1_000));
    const isUnbroken = this.#bad > 0 && this.#goodRun === 0;
    this.#badSeconds += Math.min(
      seconds,
      Math.max(badSeconds, isUnbroken ? MAX_BRIDGED_SECONDS : 1),
    );
    this.#weight = this.#weightAt(nowMs) + bad;
    this.#lastAtMs = Math.max(this.#lastAtMs, nowMs);
    this.#bad += bad;
    this.#goodRun = 0;
  }

  #extendBadRun(bad: number, nowMs: number): void {
    if (this.#badRun === 0) this.#badRunAtMs = nowMs;
    this.#badRun += bad;
    const isOutage = this.#badRun >= OUTAGE.minRequests && nowMs - this.#badRunAtMs >= OUTAGE.minMs;
    if (!isOutage || this.#badRun >= this.#total) return;
    this.#bad = this.#total = this.#badRun;
    this.#firstAtMs = this.#badRunAtMs;
  }

  isOpen(nowMs: number): boolean {
    return this.#bad > 0 && nowMs - this.#lastAtMs <= ALARM_WINDOW_MS;
  }

  #isOver(nowMs: number): boolean {
    if (this.#bad < NOISE_SHARE * this.#total) return true;
    if (nowMs - this.#lastAtMs < MIN_RECOVERY_MS) return false;
    const total = Math.max(this.#bad, this.#total - this.#goodRun) + ASSUMED_SUCCESSES;
    return this.#goodRun >= successesToRecover({ failures: this.#bad, total });
  }

  #weightAt(nowMs: number): number {
    return this.#weight * 0.5 ** (Math.max(0, nowMs - this.#lastAtMs) / WEIGHT_HALF_LIFE_MS);
  }
}
