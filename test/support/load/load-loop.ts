/** The loop behind every load. It imports only Node's modules, because it also runs inside containers. */
import { setTimeout as delay } from "node:timers/promises";

/** Frequent enough for an even rate, and rare enough to leave time for the responses. */
const TICK_MS = 4;

/** An open loop with one request per interval. A busy process skips turns. */
interface Interval {
  readonly everyMs: number;
}

/** An open loop that keeps its rate: a busy process catches up on the requests that are due. */
interface Rate {
  readonly perSecond: number;
  /** Makes the gaps between requests random, as in a Poisson process. Default: equal gaps. */
  readonly random?: () => number;
  /** How often the loop sends the requests that are due. */
  readonly tickMs?: number;
}

/** A closed loop: each lane waits for its request to end, and pauses before the next one. */
interface Lanes {
  readonly pauseMs: number;
  /** Default: 1. */
  readonly lanes?: number;
}

export type Pace = Interval | Rate | Lanes;

/**
 * Sends one request, and rejects if it fails.
 * @param turn counts the loop's requests from 0
 * @param dueAtMs when the request should have started, on the clock of `performance.now()`
 */
export type Send<Answer> = (turn: number, dueAtMs: number) => Promise<Answer>;

/** Calls `send` at a pace until it is stopped, and records the outcomes in the order in which the requests end. */
export class LoadLoop<Answer = unknown> {
  /** Omits `undefined`, so a long load whose `send` returns nothing needs no more memory over time. */
  readonly answers: Answer[] = [];
  /** The time and the error of each failed request. */
  readonly failures: string[] = [];
  sentCount = 0;
  endedCount = 0;
  readonly #send: Send<Answer>;
  readonly #running = new Set<Promise<void>>();
  readonly #timer: NodeJS.Timeout | undefined;
  #isStopped = false;

  constructor(pace: Pace, send: Send<Answer>) {
    this.#send = send;
    if ("everyMs" in pace)
      this.#timer = setInterval(() => this.#track(this.#request()), pace.everyMs);
    else if ("perSecond" in pace) this.#timer = this.#keepRate(pace);
    else for (let lane = 0; lane < (pace.lanes ?? 1); lane++) this.#track(this.#runLane(pace));
  }

  get inFlight(): number {
    return this.sentCount - this.endedCount;
  }

  /** Stops sending at once, and resolves when the requests in flight have ended. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    clearInterval(this.#timer);
    await Promise.all(this.#running);
  }

  /** Stops the load. @returns the answers @throws Error if a request has failed */
  async finish(): Promise<Answer[]> {
    await this.stop();
    const [first] = this.failures;
    if (first === undefined) return this.answers;
    throw new Error(`${this.failures.length} of ${this.sentCount} requests failed: ${first}`);
  }

  #keepRate({ perSecond, random, tickMs = TICK_MS }: Rate): NodeJS.Timeout {
    let dueAtMs = performance.now();
    return setInterval(() => {
      // The time is read once, so that a slow `send` cannot keep the process from handling responses.
      for (const nowMs = performance.now(); dueAtMs <= nowMs;) {
        this.#track(this.#request(dueAtMs));
        dueAtMs += ((random ? -Math.log(1 - random()) : 1) * 1_000) / perSecond;
      }
    }, tickMs);
  }

  async #runLane({ pauseMs }: Lanes): Promise<void> {
    while (!this.#isStopped) {
      const failedCount = this.failures.length;
      await this.#request();
      // Without a timer, a `send` that rejects at once would block the process.
      if (pauseMs > 0 || this.failures.length > failedCount) await delay(pauseMs);
    }
  }

  async #request(dueAtMs = performance.now()): Promise<void> {
    try {
      const answer = await this.#send(this.sentCount++, dueAtMs);
      if (answer !== undefined) this.answers.push(answer);
    } catch (error) {
      const cause = error instanceof Error && error.cause ? ` (${error.cause})` : "";
      this.failures.push(`${new Date().toISOString()} ${error}${cause}`);
    }
    this.endedCount++;
  }

  #track(work: Promise<void>): void {
    this.#running.add(work);
    void work.then(() => this.#running.delete(work));
  }
}
