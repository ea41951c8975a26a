/** Work that has arrived but has not started, such as a TLS handshake or a request. */
export interface WaitingWork {
  /** Returns false if the work has become unnecessary, so that it uses none of the turn's quota. */
  start(waitedMs: number): boolean;
  /** Rejects the work. Must be much cheaper than `start`. */
  reject(): void;
}

export interface AdmissionPolicy {
  /** The maximum number of work items that start in one turn of the event loop. */
  readonly perTurn: number;
  /**
   * If event loop turns take longer, fewer items start per turn, because a request needs several turns within its
   * deadline.
   */
  readonly maxTurnMs?: number;
  /** Above this backlog, the newest work starts first, because its clients are the most likely to still be waiting. */
  readonly newestFirstAfterMs: number;
  /** In newest-first order, every nth item is still taken from the oldest end, so that a short backlog drains. */
  readonly oldestEvery: number;
  readonly maxWaitMs: number;
  readonly maxWaiting: number;
  /** Whether new work evicts old work after a long backlog. For clients that keep sending while their work waits. */
  readonly shedsEarly?: boolean;
  /** Other queues yield to this queue while it starts this many items within two turns. Default: `perTurn`. */
  readonly busyCount?: number;
}

export interface AdmissionHooks {
  readonly nowMs: () => number;
  /** Runs the task after the events that have already arrived. */
  readonly nextTurn: (task: () => void) => void;
  /** Called repeatedly while the process is overloaded. */
  readonly overloaded?: (() => void) | undefined;
  /** Work starts only while this function returns true. */
  readonly hasRoom?: () => boolean;
  /**
   * Returns a queue that currently has priority. While that queue is busy, this queue starts only one item for every
   * `perTurn` items that the other queue starts. Afterwards, this queue's quota recovers by one item per turn.
   */
  readonly yieldsTo?: (() => AdmissionQueue | undefined) | undefined;
}

export interface AdmissionStats {
  readonly waiting: number;
  readonly oldestWaitMs: number;
  readonly rejected: number;
}

/** A wait this long indicates overload, because an ordinary burst is admitted within a few event loop turns. */
const OVERLOADED_WAIT_MS = 500;

/**
 * Load shedding: after a long backlog, the queue keeps only one turn's work, because queued work survives garbage
 * collections and makes them expensive. Shedding ends after `forMs` in any case, because clients that retry at once
 * would prolong it forever. It also ends when the queue has drained. Each turn empties such a short queue, so the queue
 * must stay empty for `drainedMs`.
 */
const SHEDDING = { backlogMs: 1_000, forMs: 10_000, displaced: 3, drainedMs: 250 };

/**
 * Limits how much new work starts in each turn of the event loop. Work that has started is never delayed, so it finishes before more
 * work starts, and timers and control streams run between the turns. Work holds no slot, so a slow client cannot block other clients.
 */
export class AdmissionQueue {
  readonly #policy: AdmissionPolicy;
  readonly #loop: AdmissionHooks;
  /** Oldest first. */
  readonly #waiting: { readonly work: WaitingWork; readonly sinceMs: number }[] = [];
  #quota: number;
  #started = 0;
  #total = 0;
  /**
   * The `yieldsTo` queue's total of started items at three moments: one turn ago, two turns ago, and at this queue's
   * last start. The first two are `NaN` if that queue had no priority then.
   */
  readonly #preferred = { oneTurnAgo: Number.NaN, twoTurnsAgo: Number.NaN, atLastStart: 0 };
  /** The number of turns since the `yieldsTo` queue was last busy. */
  #calmTurns = Number.POSITIVE_INFINITY;
  #rejected = 0;
  #isTurnAwaited = false;
  #isTrimming = false;
  #turnAtMs = 0;
  #msPerStart = 0;
  #shedsUntilMs = 0;
  #longTurns = 0;

  constructor(policy: AdmissionPolicy, loop: AdmissionHooks) {
    this.#policy = policy;
    this.#loop = loop;
    this.#quota = policy.perTurn;
  }

  get stats(): AdmissionStats {
    const oldestWaitMs = this.#oldestWaitMs(this.#loop.nowMs());
    return { waiting: this.#waiting.length, oldestWaitMs, rejected: this.#rejected };
  }

  /**
   * Estimates how long the waiting work will take. The estimate is at most twice the oldest item's wait, so that a new
   * burst does not count as a backlog. The oldest wait alone would overestimate the backlog in newest-first order.
   */
  get backlogMs(): number {
    const standingMs = Math.max(0, this.#oldestWaitMs(this.#turnAtMs));
    return Math.min(this.#waiting.length * this.#msPerStart, 2 * standingMs);
  }

  /** Whether new work would start within `limitMs` without displacing work that has only just arrived. */
  hasRoomWithin(limitMs: number): boolean {
    const { length } = this.#waiting;
    if (length === 0) return true;
    const newestMs = this.#waiting[length - 1]?.sinceMs ?? 0;
    const isFull = length === this.#policy.perTurn && newestMs < this.#shedsUntilMs;
    return !isFull && this.backlogMs <= limitMs;
  }

  /** Counts work that the caller rejects itself because of the backlog. */
  countRejection(): void {
    this.#rejected++;
    this.#loop.overloaded?.();
  }

  /** Returns true if the caller may start its work now. Otherwise, the caller must call `enqueue`. */
  tryStart(): boolean {
    if (this.#waiting.length > 0 || !this.#hasQuota()) return false;
    this.#count();
    // Scheduling the quota reset costs a system call, so wait until a quarter of the quota is used.
    if (4 * this.#started >= this.#quota) this.awaitTurn();
    return true;
  }

  /** Starts or rejects the work in a later turn. A full queue rejects its oldest work. */
  enqueue(work: WaitingWork): void {
    const sinceMs = this.#loop.nowMs();
    const count = this.#waiting.push({ work, sinceMs });
    if (count === 1 && sinceMs - this.#turnAtMs >= SHEDDING.drainedMs) this.#shedsUntilMs = 0;
    this.awaitTurn();
    // A rejection can enqueue its client's next request, so recursion could exhaust the stack.
    if (this.#isTrimming) return;
    this.#isTrimming = true;
    const { perTurn, maxWaiting, shedsEarly } = this.#policy;
    // While shedding, each arrival evicts only a few items, so the rest of a burst is served once arrivals stop.
    const limit =
      shedsEarly && sinceMs < this.#shedsUntilMs
        ? Math.max(perTurn, count - SHEDDING.displaced)
        : maxWaiting;
    while (this.#waiting.length > limit) this.#rejectOldest();
    this.#isTrimming = false;
  }

  rejectAll(): void {
    while (this.#waiting.length > 0) this.#rejectOldest();
  }

  awaitTurn(): void {
    if (this.#isTurnAwaited) return;
    this.#isTurnAwaited = true;
    this.#loop.nextTurn(this.#turn);
  }

  readonly #turn = (): void => {
    this.#isTurnAwaited = false;
    const startedBefore = Math.max(1, this.#started);
    this.#started = 0;
    this.#observePreferred();
    if (this.#waiting.length === 0) return;
    const { maxWaitMs, newestFirstAfterMs, oldestEvery } = this.#policy;
    const nowMs = this.#loop.nowMs();
    if (this.#oldestWaitMs(nowMs) >= OVERLOADED_WAIT_MS) this.#loop.overloaded?.();
    while (this.#oldestWaitMs(nowMs) >= maxWaitMs) this.#rejectOldest();
    this.#msPerStart = Math.min(nowMs - this.#turnAtMs, this.#oldestWaitMs(nowMs)) / startedBefore;
    this.#turnAtMs = nowMs;
    this.#adaptQuota();
    // A single slow turn is a pause of the process, and says nothing about its capacity.
    this.#longTurns = this.backlogMs > SHEDDING.backlogMs ? this.#longTurns + 1 : 0;
    if (this.#longTurns >= 2) this.#shedsUntilMs = nowMs + SHEDDING.forMs;
    const isNewestFirst = this.backlogMs >= newestFirstAfterMs;
    while (this.#waiting.length > 0 && this.#hasQuota()) {
      const takesNewest = isNewestFirst && (this.#total + 1) % oldestEvery !== 0;
      const next = takesNewest ? this.#waiting.pop() : this.#waiting.shift();
      if (next?.work.start(nowMs - next.sinceMs)) this.#count();
    }
    if (this.#waiting.length > 0) this.awaitTurn();
  };

  /** Adjusts the per-turn quota gradually, because a CPU limit makes individual turns very short or very long. */
  #adaptQuota(): void {
    const { perTurn, maxTurnMs } = this.#policy;
    if (maxTurnMs === undefined) return;
    const fitting = Math.max(perTurn / 4, Math.min(perTurn, maxTurnMs / this.#msPerStart));
    this.#quota += (fitting - this.#quota) / 2;
  }

  #hasQuota(): boolean {
    return this.#started < this.#quota && this.#loop.hasRoom?.() !== false && !this.#mustYield();
  }

  #count(): void {
    this.#started++;
    this.#total++;
    const preferred = this.#loop.yieldsTo?.();
    if (preferred !== undefined) this.#preferred.atLastStart = preferred.#total;
  }

  /**
   * Marks the `yieldsTo` queue as busy if it started `busyCount` items within two turns. One turn is too short,
   * because a request and its response arrive in different turns.
   */
  #observePreferred(): void {
    const preferred = this.#loop.yieldsTo?.();
    const seen = this.#preferred;
    if (preferred === undefined) {
      seen.oneTurnAgo = seen.twoTurnsAgo = Number.NaN;
      this.#calmTurns = Number.POSITIVE_INFINITY;
      return;
    }
    const { perTurn, busyCount = perTurn } = preferred.#policy;
    const isBusy = preferred.#total - seen.twoTurnsAgo >= busyCount;
    this.#calmTurns = isBusy ? 0 : this.#calmTurns + 1;
    seen.twoTurnsAgo = seen.oneTurnAgo;
    seen.oneTurnAgo = preferred.#total;
  }

  /**
   * The quota recovers gradually, because a new connection sends its first request several turns later. A full quota after
   * each short lull would admit far more connections than the process needs to stay busy.
   */
  #mustYield(): boolean {
    const preferred = this.#started < this.#calmTurns ? undefined : this.#loop.yieldsTo?.();
    if (preferred === undefined) return false;
    return preferred.#total - this.#preferred.atLastStart < preferred.#policy.perTurn;
  }

  #oldestWaitMs(nowMs: number): number {
    return nowMs - (this.#waiting[0]?.sinceMs ?? nowMs);
  }

  #rejectOldest(): void {
    this.#rejected++;
    this.#waiting.shift()?.work.reject();
  }
}
