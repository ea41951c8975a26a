/** Work that has arrived but has not started, such as a TLS handshake or a request. */
export interface WaitingWork {
  /** Returns false if the work has become unnecessary, so that it uses none of the turn's quota. */
  start(): boolean;
  /** Must be much cheaper than `start`. */
  reject(): void;
}

/** The limits for one kind of work. */
export interface AdmissionPolicy {
  /** How much work starts in one turn of the event loop. */
  readonly perTurn: number;
  /** When the oldest work has waited this long, the newest work goes first, because its client is still waiting. */
  readonly newestFirstAfterMs: number;
  /** While the newest work goes first, this much of each turn's quota still goes to the oldest work, so that a short backlog drains. */
  readonly oldestPerTurn: number;
  readonly maxWaitMs: number;
  readonly maxWaiting: number;
}

/** How a queue observes the event loop. */
export interface AdmissionLoop {
  readonly nowMs: () => number;
  /** Runs the task after the events that have already arrived. */
  readonly nextTurn: (task: () => void) => void;
  /** A further condition for starting work. */
  readonly hasRoom?: () => boolean;
}

/** The state of a queue, for metrics. */
export interface AdmissionStats {
  readonly waiting: number;
  readonly oldestWaitMs: number;
  readonly rejected: number;
}

/**
 * Limits how much new work starts in each turn of the event loop. Work that has started is never delayed, so it finishes before more
 * work starts, and timers and control streams run between the turns. Work holds no slot, so a slow client cannot block other clients.
 */
export class AdmissionQueue {
  readonly #policy: AdmissionPolicy;
  readonly #loop: AdmissionLoop;
  /** Oldest first. */
  readonly #waiting: { readonly work: WaitingWork; readonly sinceMs: number }[] = [];
  #started = 0;
  #rejected = 0;
  #isTurnAwaited = false;

  constructor(policy: AdmissionPolicy, loop: AdmissionLoop) {
    this.#policy = policy;
    this.#loop = loop;
  }

  get stats(): AdmissionStats {
    const oldestWaitMs = this.#oldestWaitMs(this.#loop.nowMs());
    return { waiting: this.#waiting.length, oldestWaitMs, rejected: this.#rejected };
  }

  /** Returns true if the caller may start its work now. Otherwise, the caller must call `enqueue`. */
  tryStart(): boolean {
    if (this.#waiting.length > 0 || !this.#hasQuota()) return false;
    // Awaiting a turn costs a system call, so light traffic shares one count across many turns.
    if (4 * ++this.#started >= this.#policy.perTurn) this.awaitTurn();
    return true;
  }

  /** Starts or rejects the work in a later turn. A full queue rejects its oldest work. */
  enqueue(work: WaitingWork): void {
    this.#waiting.push({ work, sinceMs: this.#loop.nowMs() });
    if (this.#waiting.length > this.#policy.maxWaiting) this.#rejectOldest();
    this.awaitTurn();
  }

  rejectAll(): void {
    while (this.#waiting.length > 0) this.#rejectOldest();
  }

  /** Schedules the next turn, unless it is already scheduled. */
  awaitTurn(): void {
    if (this.#isTurnAwaited) return;
    this.#isTurnAwaited = true;
    this.#loop.nextTurn(this.#turn);
  }

  readonly #turn = (): void => {
    this.#isTurnAwaited = false;
    this.#started = 0;
    if (this.#waiting.length === 0) return;
    const { maxWaitMs, newestFirstAfterMs, oldestPerTurn } = this.#policy;
    const nowMs = this.#loop.nowMs();
    while (this.#oldestWaitMs(nowMs) >= maxWaitMs) this.#rejectOldest();
    const isNewestFirst = this.#oldestWaitMs(nowMs) >= newestFirstAfterMs;
    while (this.#waiting.length > 0 && this.#hasQuota()) {
      const next =
        isNewestFirst && this.#started >= oldestPerTurn
          ? this.#waiting.pop()
          : this.#waiting.shift();
      if (next?.work.start()) this.#started++;
    }
    if (this.#waiting.length > 0) this.awaitTurn();
  };

  #hasQuota(): boolean {
    return this.#started < this.#policy.perTurn && this.#loop.hasRoom?.() !== false;
  }

  #oldestWaitMs(nowMs: number): number {
    return nowMs - (this.#waiting[0]?.sinceMs ?? nowMs);
  }

  #rejectOldest(): void {
    this.#rejected++;
    this.#waiting.shift()?.work.reject();
  }
}
