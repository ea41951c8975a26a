/** One pick in 64 is a trial that ignores load reports. Doubling the trials would slow other requests by 1 %. */
const TRIAL_BITS = 6;

/** The Fibonacci hashing multiplier, which spreads start times evenly. */
const SPREAD = 0x9e3779b1;

/** The weight of a new sample in the moving average of response times. */
const NEW_SHARE = 0.02;

/** The minimum number of responses for a meaningful baseline. */
const MIN_RESPONSES = 50;

/** The CUSUM slack: reports may slow down requests by this many standard deviations without being paused. */
const ALLOWANCE = 0.15;

/** The CUSUM threshold at which reports are paused. Reaching it by chance takes some hundred million requests. */
const ENOUGH = 40;

/**
 * Caps one sample's evidence at this many standard deviations, so that a few very fast responses (cache hits) cause no
 * pause.
 */
const MAX_FASTER = 2;

const MIN_PAUSE_MS = 60_000;
const MAX_PAUSE_MS = 3_600_000;

/**
 * Detects load reports that harm balancing because they are wrong, late or misinterpreted. A few trial requests are
 * routed without reports. If the trials are faster, reports are ignored for a minute, and twice as long on each repeat.
 * A hash of the start time selects the trials, so no per-request state is needed. Source: Page, "Continuous inspection
 * schemes", 1954 (CUSUM). Uses logarithms, as response times differ by factors.
 */
export class LoadReportGuard {
  #typical = 0;
  #variance = 0;
  #responses = 0;
  #evidence = 0;
  #pauseMs = MIN_PAUSE_MS;
  /** The end time of the current or most recent pause. */
  #againAtMs = Number.NEGATIVE_INFINITY;

  /** Whether a request that starts now is routed using load reports. */
  trusts(nowMs: number): boolean {
    return nowMs >= this.#againAtMs && !isTrial(nowMs);
  }

  /** @param startedAtMs the time that was passed to `trusts` */
  ended(startedAtMs: number, responseMs: number): void {
    if (startedAtMs < this.#againAtMs) return;
    const slower = Math.log(1 + responseMs) - this.#typical;
    if (!isTrial(startedAtMs)) {
      this.#learn(slower);
      return;
    }
    if (this.#responses < MIN_RESPONSES || this.#variance === 0) return;
    const faster = Math.min(MAX_FASTER, -slower / Math.sqrt(this.#variance));
    this.#evidence = Math.max(0, this.#evidence + faster - ALLOWANCE);
    if (this.#evidence >= ENOUGH) this.#pause(startedAtMs + responseMs);
  }

  #learn(slower: number): void {
    this.#responses += 1;
    const share = Math.max(NEW_SHARE, 1 / this.#responses);
    this.#typical += slower * share;
    this.#variance += (slower * slower - this.#variance) * share;
  }

  #pause(nowMs: number): void {
    const hadBeenFine = nowMs - this.#againAtMs > MAX_PAUSE_MS;
    this.#pauseMs = hadBeenFine ? MIN_PAUSE_MS : Math.min(MAX_PAUSE_MS, 2 * this.#pauseMs);
    this.#againAtMs = nowMs + this.#pauseMs;
    this.#evidence = 0;
    this.#responses = 0;
  }
}

function isTrial(startedAtMs: number): boolean {
  return Math.imul(startedAtMs * 1_000, SPREAD) >>> (32 - TRIAL_BITS) === 1;
}
