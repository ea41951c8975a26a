import { clearTimeout, setTimeout } from "node:timers";
import type { Clock } from "../../shared/timing/clock.ts";
import { DueQueue, type QueuedTimeout } from "./due-queue.ts";

/** Resolution of timeouts. A timer per stream would cost more than the rest of the stream. */
export const TICK_MS = 25;

/** Keeps a sleep within the range of Node's timers. */
const MAX_SLEEP_TICKS = 3_600_000 / TICK_MS;

type TickerClock = Pick<Clock, "nowMs" | "after">;

export interface Timeout extends QueuedTimeout {
  overdue(): void;
}

/**
 * One timer for the timeouts of all streams of a process. While the time is being read, it counts ticks, so that a
 * request needs no clock reading, and a pause of this process does not count. Otherwise it sleeps.
 */
export class Ticker {
  readonly #clock: TickerClock;
  readonly #queue = new DueQueue<Timeout>();
  #now = 0;
  /** When the tick `#now` began. */
  #beganAtMs: number;
  /** The number of ticks after which the timer fires; infinite without a timer. */
  #plannedTicks = Number.POSITIVE_INFINITY;
  #wasRead = false;
  #cancelTimer: (() => void) | undefined;

  constructor(clock: TickerClock) {
    this.#clock = clock;
    this.#beganAtMs = clock.nowMs();
  }

  get now(): number {
    if (!this.#wasRead) this.#wake();
    return this.#now;
  }

  /** The first tick at which `delayMs` have certainly passed. */
  after(delayMs: number): number {
    return this.now + Math.ceil(delayMs / TICK_MS) + 1;
  }

  /** Calls `overdue` once, at `tick` or else at the next tick. Replaces an earlier plan, which an infinite tick cancels. */
  schedule(timeout: Timeout, tick: number): void {
    if (tick === timeout.dueTick) return;
    const isCancelled = tick === Number.POSITIVE_INFINITY;
    this.#queue.move(timeout, isCancelled ? tick : Math.max(tick, this.now + 1));
  }

  #wake(): void {
    this.#wasRead = true;
    if (this.#plannedTicks === 1) return;
    const sleptMs = this.#clock.nowMs() - this.#beganAtMs;
    const ticks = Math.min(Math.floor(sleptMs / TICK_MS), this.#plannedTicks);
    // Keep the started part of the tick, or sparse requests would slow the time down.
    const partMs = sleptMs % TICK_MS;
    this.#now += ticks;
    this.#beganAtMs += sleptMs - partMs;
    this.#plan(1, Math.ceil(TICK_MS - partMs));
  }

  readonly #tick = (): void => {
    const wasRead = this.#wasRead;
    this.#now += this.#plannedTicks;
    this.#beganAtMs = this.#clock.nowMs();
    this.#wasRead = false;
    const queue = this.#queue;
    // Sleep for half of the time that is left, so that a pause of this process cannot use all of it.
    const ticks = wasRead ? 1 : Math.max(1, Math.floor((queue.firstTick - this.#now) / 2));
    if (ticks === Number.POSITIVE_INFINITY) this.#plannedTicks = ticks;
    else this.#plan(Math.min(ticks, MAX_SLEEP_TICKS));
    for (let due = queue.takeDue(this.#now); due; due = queue.takeDue(this.#now)) due.overdue();
  };

  #plan(ticks: number, delayMs = ticks * TICK_MS): void {
    this.#cancelTimer?.();
    this.#plannedTicks = ticks;
    this.#cancelTimer = this.#clock.after(delayMs, this.#tick);
  }
}

export const ticker = new Ticker({
  nowMs: () => performance.now(),
  after(delayMs, task) {
    // The sockets of the streams keep the process alive.
    const timer = setTimeout(task, delayMs).unref();
    return () => clearTimeout(timer);
  },
});
