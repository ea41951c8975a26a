/**
 * Requests that callers reported, and that are not matched with an instance's report yet. A replica keeps these for every
 * instance of the fleet, so it stores plain numbers, which the garbage collector need not visit.
 */
export class UnmatchedCount {
  /** Pairs of a report's time and its remaining count, oldest first. */
  readonly #pairs: number[] = [];

  add(count: number, nowMs: number): void {
    if (count > 0) this.#pairs.push(nowMs, count);
  }

  /**
   * Uses up the oldest counts, and forgets those that are not newer than `cutoffMs`.
   * @returns the part of `count` that no report covers
   */
  match(count: number, cutoffMs: number): number {
    const pairs = this.#pairs;
    let [left, first] = [count, 0];
    for (; first < pairs.length; first += 2) {
      if ((pairs[first] ?? 0) <= cutoffMs) continue;
      const available = pairs[first + 1] ?? 0;
      pairs[first + 1] = available - left;
      left = Math.max(0, left - available);
      if ((pairs[first + 1] ?? 0) > 0) break;
    }
    if (first > 0) pairs.splice(0, first);
    return left;
  }
}
