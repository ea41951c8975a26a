/** Stands for a problem that is not limited to operations. No operation has this name. */
const WHOLE = "";

interface Part {
  readonly sinceMs: number;
  seenMs: number;
  isAnnounced: boolean;
}

/** How long a part of a problem is remembered while it is undetected. */
export interface ScopeMemory {
  readonly pendingMs: number;
  readonly announcedMs: number;
  /** An operation that is found this soon after an announced problem of the whole service is the rest of that problem. */
  readonly remainderMs: number;
}

/** Knows which operations a problem affects, or that it affects its whole subject, and which of this an alarm has announced. */
export class ProblemScope {
  readonly #parts = new Map<string, Part>();

  /** @param operations `undefined` if the problem affects its whole subject */
  observe(operations: readonly string[] | undefined, nowMs: number, memory: ScopeMemory): void {
    const whole = this.#parts.get(WHOLE);
    const isRemainder = whole?.isAnnounced === true && nowMs - whole.seenMs <= memory.remainderMs;
    for (const name of operations ?? [WHOLE]) {
      const part = this.#partOf(name, nowMs);
      part.seenMs = nowMs;
      part.isAnnounced ||= isRemainder;
    }
    // Operations are not judged while the whole service has the problem.
    if (operations === undefined) this.keep(nowMs);
    for (const [name, { seenMs, isAnnounced }] of this.#parts)
      if (nowMs - seenMs >= (isAnnounced ? memory.announcedMs : memory.pendingMs))
        this.#parts.delete(name);
  }

  /** Keeps the announced parts through a poll that cannot judge them. */
  keep(nowMs: number): void {
    for (const part of this.#parts.values()) if (part.isAnnounced) part.seenMs = nowMs;
  }

  /** Returns when the oldest present part began that no alarm has announced. */
  newsSinceMs(nowMs: number): number | undefined {
    const news = [...this.#parts.values()].filter((one) => one.seenMs >= nowMs && !one.isAnnounced);
    return news.length === 0 ? undefined : Math.min(...news.map(({ sinceMs }) => sinceMs));
  }

  announce(nowMs: number): void {
    for (const part of this.#parts.values()) part.isAnnounced ||= part.seenMs >= nowMs;
  }

  /**
   * Continues from an alarm that was sent by another process.
   * @param hasHistory whether this process has had the alarm too, and so knows which parts began after it
   */
  adopt(operations: readonly string[] | undefined, hasHistory: boolean, nowMs: number): void {
    if (!hasHistory) for (const name of operations ?? [WHOLE]) this.#partOf(name, nowMs);
    for (const [name, part] of this.#parts)
      part.isAnnounced = (operations?.includes(name) ?? true) && (part.isAnnounced || !hasHistory);
  }

  #partOf(name: string, nowMs: number): Part {
    return this.#parts.getOrInsert(name, { sinceMs: nowMs, seenMs: nowMs, isAnnounced: false });
  }
}
