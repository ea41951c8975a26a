import { STATS_WINDOW } from "./stats-windows.ts";

/** The ring holds the window of the statistics, and the seconds into which the latest report reaches. */
const LENGTH = (STATS_WINDOW.sliceMs * (STATS_WINDOW.pastSlices + 1)) / 1_000 + 4;

/**
 * Steady traffic never has a lower factor. After a sudden drop, a large report from before the window would otherwise
 * multiply the few failures and gauges that the window holds.
 */
const MIN_EXCESS = 0.8;

/**
 * Corrects the rates of counters that take a report of several seconds at once. Without it, steady traffic would
 * appear to rise and fall with the number of reports that happen to lie in the window.
 */
export class ReportSpread {
  /** By second, what an even spread of the reports would have added to the counters, minus what was added. */
  readonly #differences = new Array<number>(LENGTH).fill(0);
  #lastSecond = Number.NEGATIVE_INFINITY;

  add(amount: number, seconds: number, nowMs: number): void {
    const first = Math.floor(nowMs / 1_000);
    const last = first + seconds - 1;
    for (
      let second = Math.max(this.#lastSecond + 1, last - LENGTH + 1, 0);
      second <= last;
      second++
    )
      this.#differences[second % LENGTH] = 0;
    this.#lastSecond = Math.max(this.#lastSecond, last);
    for (let second = first; second <= last; second++) {
      const difference = amount / seconds - (second === first ? amount : 0);
      this.#differences[second % LENGTH] = (this.#differences[second % LENGTH] ?? 0) + difference;
    }
  }

  /**
   * @param added the sum of all amounts that the counters have taken since `fromMs`
   * @returns the factor by which that sum exceeds an even spread
   */
  excess(added: number, fromMs: number, nowMs: number): number {
    const last = Math.min(this.#lastSecond, Math.floor(nowMs / 1_000));
    let spread = added;
    for (let second = Math.max(0, Math.floor(fromMs / 1_000)); second <= last; second++)
      spread += this.#differences[second % LENGTH] ?? 0;
    return added === 0 ? 1 : Math.max(MIN_EXCESS, added / spread);
  }
}
